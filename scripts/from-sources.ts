/**
 * `node --import ./scripts/from-sources.ts FILE` runs an example against `src`. Without it, `effect-pulsar` means the last build.
 */
import { registerHooks } from "node:module"

registerHooks({
  resolve: (name, context, next) => {
    const match = /^effect-pulsar(?:\/([\w/]+))?$/.exec(name)
    return next(match === null ? name : new URL(`../src/${match[1] ?? "index"}.ts`, import.meta.url).href, context)
  }
})
