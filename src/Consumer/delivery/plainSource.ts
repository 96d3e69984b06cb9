/** The receiver queue as a source: its messages leave in the order of their arrival. */
import type { MessageQueue, Source, Undecoded } from "../messages/messageQueue.ts"

export class PlainSource implements Source {
  readonly changed: Source["changed"]
  readonly unshift: Source["unshift"]
  private readonly queue: MessageQueue
  /** Frees the message's permit. Returns false if the message must not be delivered. */
  private readonly onTaken: (message: Undecoded) => boolean

  constructor(queue: MessageQueue, onTaken: PlainSource["onTaken"], unshift: Source["unshift"]) {
    this.queue = queue
    this.changed = queue.changed
    this.onTaken = onTaken
    this.unshift = unshift
  }

  get ending(): Source["ending"] {
    return this.queue.ending
  }

  peek(): Undecoded | undefined {
    return this.queue.peek()
  }

  shift(): boolean {
    return this.onTaken(this.queue.shift()!)
  }
}
