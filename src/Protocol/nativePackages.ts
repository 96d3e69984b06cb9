/**
 * Loads native packages by name. The binary for this platform may be missing: an installation can omit optional
 * packages, or be copied from another machine.
 */

const loaded = new Map<string, unknown>()

/**
 * Ways to name the file that runs this code, each of which may throw. In a bundle, webpack replaces `import.meta.url` with
 * the source's path on the build machine, so that comes last.
 */
const places: ReadonlyArray<() => string> = [
  () => process.getBuiltinModule("node:util").getCallSites(1, { sourceMap: false })[0].scriptName,
  // For a bundle whose modules run by `eval`, as in webpack's development mode.
  () => __filename,
  () => import.meta.url
]

const find = (name: string): unknown => {
  for (const place of places) {
    try {
      // webpack would replace an imported `createRequire` with a function that finds nothing.
      return process.getBuiltinModule("node:module").createRequire(place())(name)
    } catch {
      // Ignore the load error, which only describes the package's installer. Code that needs the package tells the user
      // that it is missing.
    }
  }
  return undefined
}

/** Loads a package, and caches the result. Undefined if the package is unavailable. */
export const load = <A>(name: string): A | undefined => {
  if (!loaded.has(name)) loaded.set(name, find(name))
  return loaded.get(name) as A | undefined
}
