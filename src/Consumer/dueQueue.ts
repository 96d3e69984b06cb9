/** Items by due time. Those with equal times keep the order of their adding. Mutable, without an Effect runtime or a clock. */

/** The time after a delay, rounded up by at most a tenth of it and by `maxRounding`. So items become due in groups, and never early. */
export const roundedDue = (now: number, delay: number, maxRounding: number): number => {
  const step = Math.max(1, Math.min(maxRounding, Math.floor(delay / 10)))
  return Math.ceil((now + delay) / step) * step
}

export class DueQueue<A> {
  size = 0
  /** A group that `delete` has emptied stays until it is the first, because the next item often has the same time. */
  private readonly groups = new Map<number, Set<A>>()
  /** The times of the groups, the earliest first. */
  private times: Array<number> = []

  add(item: A, due: number): void {
    let group = this.groups.get(due)
    if (group === undefined) {
      this.groups.set(due, group = new Set())
      this.times.splice(this.times.findLastIndex((time) => time < due) + 1, 0, due)
    }
    if (!group.has(item)) this.size++
    group.add(item)
  }

  /** `due` is the time with which the item was added. */
  delete(item: A, due: number): void {
    if (this.groups.get(due)?.delete(item) === true) this.size--
  }

  get nextDue(): number | undefined {
    while (this.times.length > 0 && this.groups.get(this.times[0])!.size === 0) this.groups.delete(this.times.shift()!)
    return this.times.at(0)
  }

  get first(): A | undefined {
    const { nextDue } = this
    return nextDue === undefined ? undefined : this.groups.get(nextDue)!.values().next().value
  }

  takeDue(now: number): Array<A> {
    const later = this.times.findIndex((time) => time > now)
    const taken = this.times.splice(0, later < 0 ? Infinity : later).flatMap((time) => {
      const group = this.groups.get(time)!
      this.groups.delete(time)
      return [...group]
    })
    this.size -= taken.length
    return taken
  }

  clear(): void {
    this.groups.clear()
    this.times = []
    this.size = 0
  }
}
