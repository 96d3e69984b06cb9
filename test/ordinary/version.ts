/** One version of the package, from a folder with its `src`. Its modules are typed as today's. */
import { join } from "node:path"
import { pathToFileURL } from "node:url"
import type * as WithEffect from "../../src/index.ts"
import type * as WithPromises from "../../src/promises.ts"
import type * as Start from "../../src/promises/start.ts"

export interface Version {
  readonly effect: typeof WithEffect
  readonly promises: typeof WithPromises
  /** Gives a client with promises its transport and its clock. No worker sees it. */
  readonly testServices: typeof Start.testServices
}

export const loadVersion = async (folder: string): Promise<Version> => {
  const load = (name: string) => import(pathToFileURL(join(folder, `src/${name}.ts`)).href)
  return {
    effect: await load("index"),
    promises: await load("promises"),
    testServices: (await load("promises/start")).testServices
  }
}
