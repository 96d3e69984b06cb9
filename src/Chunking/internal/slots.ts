/**
 * The chunks of one message by chunk id: an immutable sparse vector, stored as a radix tree of width 32.
 *
 * Setting one of n slots copies log32(n) small nodes, and nodes exist only for chunks that have arrived. So a step
 * costs about the same for any number of chunks, and metadata that declares a million chunks allocates nothing. Copying
 * an array per chunk would be quadratic, and a list would make lookups and the final sort slow.
 */

/** A leaf holds values, a node above holds nodes; both may have holes. */
type Node<A> = ReadonlyArray<Node<A> | A | undefined>

export interface Slots<A> {
  /**
   * How many bits to shift a chunk id right to get the index of its child in `root`. It grows with the tree's depth.
   */
  readonly shift: number
  readonly root: Node<A>
  /** The number of filled slots. */
  readonly count: number
}

const bits = 5
const mask = (1 << bits) - 1

/** Empty slots for indices 0 to `length` - 1; nothing is allocated for them. */
export const make = <A>(length: number): Slots<A> => {
  let shift = 0
  for (let rest = length - 1; rest > mask; rest = Math.floor(rest / (mask + 1))) shift += bits
  return { shift, root: [], count: 0 }
}

export const get = <A>(self: Slots<A>, index: number): A | undefined => {
  let node: Node<A> | undefined = self.root
  for (let shift = self.shift; shift > 0 && node !== undefined; shift -= bits) {
    node = node[(index >>> shift) & mask] as Node<A> | undefined
  }
  return node?.[index & mask] as A | undefined
}

export const set = <A>(self: Slots<A>, index: number, value: A): Slots<A> => ({
  shift: self.shift,
  root: setIn(self.root, self.shift, index, value),
  count: get(self, index) === undefined ? self.count + 1 : self.count
})

const setIn = <A>(node: Node<A>, shift: number, index: number, value: A): Node<A> => {
  const copy = node.slice()
  const at = (index >>> shift) & mask
  copy[at] = shift === 0 ? value : setIn((node[at] ?? []) as Node<A>, shift - bits, index, value)
  return copy
}

/** Calls `f` with the filled slots in the order of their indices. */
export const forEach = <A>(self: Slots<A>, f: (value: A, index: number) => void): void =>
  forEachIn(self.root, self.shift, 0, f)

const forEachIn = <A>(node: Node<A>, shift: number, base: number, f: (value: A, index: number) => void): void => {
  for (let i = 0; i < node.length; i++) {
    const item = node[i]
    if (item === undefined) continue
    const index = base + i * 2 ** shift
    if (shift === 0) f(item as A, index)
    else forEachIn(item as Node<A>, shift - bits, index, f)
  }
}
