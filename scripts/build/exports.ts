/** Reads the `exports` of a package.json. */

/** The file that `import` gets for each key. */
export const exportedFiles = (manifest: string): Readonly<Record<string, string>> =>
  Object.fromEntries(
    Object.entries<string | { readonly default: string }>(JSON.parse(manifest).exports)
      .map(([key, target]) => [key, typeof target === "string" ? target : target.default])
  )
