/** Adds up the summaries of Vitest and of the launchers in a suite's output. */
export const countTests = (output: string): string => {
  const summaries = output.match(/^ +Tests {2}.*|^\d+ passed, \d+ failed$/gm)?.join() ?? ""
  return ["passed", "failed", "skipped"].flatMap((word) => {
    const count = [...summaries.matchAll(new RegExp(`(\\d+) ${word}`, "g"))].reduce((sum, [, n]) => sum + Number(n), 0)
    return count === 0 ? [] : `${count.toLocaleString("en")} ${word}`
  }).join(", ")
}
