/** The receiver queue as a source: its messages leave in the order of their arrival. */
import { giveBack } from "../messages/deliveredEntry.ts"
import type { MessageQueue, Source, Undecoded } from "../messages/messageQueue.ts"

export class PlainSource implements Source {
  readonly changed: Source["changed"]
  private readonly queue: MessageQueue
  /** Frees the message's permit. Returns false if the message must not be delivered. */
  private readonly onTaken: (message: Undecoded) => boolean

  constructor(queue: MessageQueue, onTaken: PlainSource["onTaken"]) {
    this.queue = queue
    this.changed = queue.changed
    this.onTaken = onTaken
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

  unshift(message: Undecoded): void {
    giveBack([message], "unused")
  }
}
