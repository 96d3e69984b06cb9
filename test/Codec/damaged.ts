/** A copy of some JSON in which about one part in six is wrong, missing or too much. */
export const damaged = (json: unknown, random: (below: number) => number): unknown => {
  if (random(6) === 0) return [null, undefined, 1.5, "text", true, [], {}][random(7)]
  if (Array.isArray(json)) return json.map((item) => damaged(item, random))
  if (typeof json !== "object" || json === null) return json
  const entries = Object.entries(json).filter(() => random(8) > 0).map(([key, it]) => [key, damaged(it, random)])
  return Object.fromEntries(random(4) === 0 ? [...entries, ["extra", 1]] : entries)
}
