/**
 * The released commits, and their files from git's history.
 */
import { execFileSync, spawnSync } from "node:child_process"
import { mkdirSync, rmSync } from "node:fs"
import { join } from "node:path"

/** The oldest release comes first. */
export const releases = [
  "5104725",
  "0fbd6d1",
  "ae51ba5",
  "c7c8f2d",
  "203e16d",
  "fa8f3fff",
  "1900dd74",
  "fa492579",
  "fb49be1b",
  "ba994cd8",
  "aa04f8c2",
  "6ca7d724",
  "8a2b87d2"
] as const

export type Release = typeof releases[number]

export const lastRelease: Release = releases[releases.length - 1]

export const parseRelease = (text: string): Release => {
  const release = releases.find((commit) => commit === text)
  if (release === undefined) throw new Error(`--release ${text}: not one of ${releases.join(", ")}`)
  return release
}

/** Says why this folder can't give the commit's files, if it can't. */
export const whyUnavailable = (root: string, commit: string): string | undefined => {
  const git = (...args: ReadonlyArray<string>) => spawnSync("git", args, { cwd: root, encoding: "utf8" })
  const { error, status, stdout } = git("rev-parse", "--show-prefix")
  if (error !== undefined) return "git is not installed"
  // An unpacked package may lie inside another project's clone.
  if (status !== 0 || stdout.trim() !== "") return "this folder is not a git clone"
  if (git("cat-file", "-e", `${commit}^{commit}`).status === 0) return undefined
  return git("rev-parse", "--is-shallow-repository").stdout.trim() === "true"
    ? `this clone is shallow and lacks commit ${commit}. Run \`git fetch --unshallow\``
    : `this clone lacks commit ${commit}`
}

/** Replaces the folder with the commit's files. */
export const unpack = (root: string, commit: string, folder: string): void => {
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder, { recursive: true })
  const archive = join(folder, "release.tar")
  execFileSync("git", ["archive", "--output", archive, commit], { cwd: root })
  execFileSync("tar", ["-xf", "release.tar"], { cwd: folder })
  rmSync(archive)
}
