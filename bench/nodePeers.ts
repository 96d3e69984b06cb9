/**
 * Installs the Node packages that this client is measured beside: the official addon and kafkajs.
 */
import { globSync, mkdirSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { cached, run } from "../test/pulsar/cache.ts"

const addonVersion = "1.18.0"

/** For a machine that can't download the addon's binary. It needs `micromamba` and `g++`. */
const compile = async (folder: string, addon: string) => {
  await run("micromamba", ["create", "-y", "-q", "-p", join(folder, "core"), "-c", "conda-forge", "libpulsar=4.1"])
  mkdirSync(join(addon, "lib/binding"), { recursive: true })
  await run("g++", [
    ...["-std=gnu++17", "-O3", "-shared", "-fPIC", "-fvisibility=hidden", "-DNAPI_VERSION=4"],
    ...["-Icore/include", "-Inode_modules/node-addon-api", "-Inode_modules/node-api-headers/include"],
    // The only function that this core lacks. No workload calls it.
    `-Dpulsar_message_get_replicated_from(message)=""`,
    ...globSync(join(addon, "src/*.cc")),
    ...["-Lcore/lib", "-lpulsar"],
    ...["-o", join(addon, "lib/binding/pulsar.node")]
  ], { cwd: folder, timeoutMs: 1_800_000 })
}

const install = (): Promise<string> =>
  cached(`node-peers-${addonVersion}`, async (cwd) => {
    writeFileSync(join(cwd, "package.json"), "{}")
    const packages = [`pulsar-client@${addonVersion}`, "kafkajs@2.2.4", "esbuild@0.28.2", "node-api-headers"]
    await run("npm", ["install", "--ignore-scripts", ...packages], { cwd })
    const addon = join(cwd, "node_modules/pulsar-client")
    await run(join(cwd, "node_modules/.bin/node-pre-gyp"), ["install"], { cwd: addon, timeoutMs: 60_000 })
      .catch(() => compile(cwd, addon))
  })

/** `node` is a command whose `require` finds the packages. Fails if the addon doesn't load. */
export const installNodePeers = async () => {
  const folder = await install()
  const modules = join(folder, "node_modules")
  const args = [`NODE_PATH=${modules}`, `LD_LIBRARY_PATH=${join(folder, "core/lib")}`, process.execPath]
  await run("env", [...args, join(modules, "pulsar-client/GenCertFile.js")])
  return { node: ["env", ...args], esbuild: join(modules, ".bin/esbuild") }
}
