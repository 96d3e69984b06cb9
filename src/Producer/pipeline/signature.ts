/**
 * Lets consumers see that a producer has gone on without a chunked message. Its name can't show that, because another producer may have
 * the name while this one is disconnected. So after a broken message, entries without chunks carry the producer's instance in the
 * field `uuid`, which other clients read only in chunks.
 *
 * On a Shared subscription, the broker takes any `uuid` for a chunk, and then counts each batch of the same read as one permit. So no
 * batch is signed, or closely follows a signed entry.
 */

/** One entry may not do: its transaction can be aborted, or its sequence id be too low. */
const signedEntries = 10
/** The most entries that a broker reads at once by default. */
const entriesOfRead = 100

export class Signature {
  private readonly instance: string
  private due = 0
  /** How many more unsigned entries must go before the next batch. */
  private distance = 0

  constructor(instance: string) {
    this.instance = instance
  }

  get forbidsBatch(): boolean {
    return this.due > 0 || this.distance > 0
  }

  /** Called for each unbatched entry. Returns the metadata to add if it is no chunk. */
  next(): { readonly uuid: string } | undefined {
    this.distance = this.due > 0 ? entriesOfRead : Math.max(0, this.distance - 1)
    return this.due > 0 ? { uuid: this.instance } : undefined
  }

  /** Called when chunks may be stored without their last one. */
  onBroken(): void {
    this.due = signedEntries
  }

  onStored(): void {
    this.due--
  }
}
