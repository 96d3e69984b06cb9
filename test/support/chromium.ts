/** The machine's Chromium, from the PATH or from CHROMIUM. */
import { existsSync } from "node:fs"
import { delimiter, join } from "node:path"

const { CHROMIUM, PATH = "" } = process.env

export const chromiumPath = CHROMIUM ??
  PATH.split(delimiter).flatMap((dir) =>
    ["chromium", "chromium-browser", "google-chrome"].map((name) => join(dir, name))
  ).find(existsSync)

export const launchChromium = async () => {
  if (chromiumPath === undefined) throw new Error("Chromium must be on the PATH, or its path in CHROMIUM")
  const { chromium } = await import("playwright-core")
  return chromium.launch({ executablePath: chromiumPath, args: ["--disable-gpu", "--disable-quic", "--disable-sync"] })
}
