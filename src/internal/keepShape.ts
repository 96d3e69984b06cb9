/**
 * Keeps V8's hidden class of a class whose instances each live only for one message. A full garbage collection that finds no instance
 * frees it, and discards all optimized code that has used it. Compiling that again took several times as long as the collection.
 */
const specimens: Array<object> = []

/** Call it once beside the class, with an instance that holds nothing. */
export const keepShape = (specimen: object): void => void specimens.push(specimen)
