/** A bounded list that drops its oldest elements. Pure. */
export interface BoundedLog<A> {
  readonly push: (element: A) => void
  readonly clear: () => void
  /** The newest elements, at most as many as the limit, oldest first. */
  readonly all: () => ReadonlyArray<A>
}

export const makeLog = <A>(limit: number): BoundedLog<A> => {
  let elements: Array<A> = []
  return {
    push(element) {
      if (limit === 0) return
      elements.push(element)
      // Trim rarely and in bulk, so that a push takes constant time on average.
      if (elements.length >= 2 * limit) elements = elements.slice(-limit)
    },
    clear() {
      elements = []
    },
    all: () => elements.length > limit ? elements.slice(-limit) : elements.slice()
  }
}
