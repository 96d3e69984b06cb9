/**
 * Lets consumers see that a producer has gone on without a chunked message. Its name can't show that, because another producer may have
 * the name while this one is disconnected. So after a broken message, entries without chunks carry the producer's instance in the
 * field `uuid`, which other clients read only in chunks.
 */

/** One entry may not do: its transaction can be aborted, or its sequence id be too low. */
const signedEntries = 10

export class Signature {
  private readonly instance: string
  private due = 0

  constructor(instance: string) {
    this.instance = instance
  }

  /** The metadata to add to the next entry that is no chunk. */
  get fields(): { readonly uuid: string } | undefined {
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
