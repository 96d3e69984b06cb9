/** The type of the time slice that the handlers of a loop share. */
export type { Turn } from "../delivery/turn.ts"
