/** A Map with a limit on its size. Beyond the limit it forgets the key that was least recently set or used. */
export class BoundedMap<K, V> extends Map<K, V> {
  private readonly limit: number
  private readonly onEvicted: ((key: K) => void) | undefined

  constructor(limit: number, onEvicted?: (key: K) => void) {
    super()
    this.limit = limit
    this.onEvicted = onEvicted
  }

  override set(key: K, value: V): this {
    this.delete(key)
    super.set(key, value)
    if (this.size <= this.limit) return this
    const [oldest] = this.keys()
    this.delete(oldest)
    this.onEvicted?.(oldest)
    return this
  }

  /** Like `get`, but the key is then the last to be forgotten. */
  use(key: K): V | undefined {
    const value = this.get(key)
    if (value !== undefined) this.set(key, value)
    return value
  }
}
