/**
 * Loads native packages by name. The binary for this platform may be missing: an installation can omit optional
 * packages, or be copied from another machine.
 */
import { createRequire } from "node:module"

const loaded = new Map<string, unknown>()

/** Loads a package, and caches the result. Undefined if the package is unavailable. */
export const load = <A>(name: string): A | undefined => {
  if (!loaded.has(name)) {
    let found: unknown
    try {
      // A bundle in CommonJS has no `import.meta.url`.
      found = createRequire(import.meta.url ?? __filename)(name)
    } catch {
      // Ignore the load error, which only describes the package's installer. Code that needs the package tells the user
      // that it is missing.
    }
    loaded.set(name, found)
  }
  return loaded.get(name) as A | undefined
}
