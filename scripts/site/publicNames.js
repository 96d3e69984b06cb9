/**
 * A TypeDoc plugin that limits what typedoc-plugin-missing-exports adds. The reference needs the unexported types of public
 * members, but not the compiler's `_base` constants or the data structures inside the chunk reducer's state.
 */
import { Converter, ReflectionKind } from "typedoc"

const isNeeded = (added) =>
  added.kindOf(ReflectionKind.Interface | ReflectionKind.TypeAlias) &&
  (added.parent.name !== "Chunking" || /Chunk|Source$/.test(added.name))

export const load = (app) => {
  const membersOf = (project) => project.children.flatMap((module) => module.children ?? [])
  let exported
  // The priorities put these two listeners before and after that of the other plugin.
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    exported = new Set(membersOf(project))
  }, 2e9)
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const member of membersOf(project)) {
      if (!exported.has(member) && !isNeeded(member)) project.removeReflection(member)
    }
  }, 1e8)
  app.converter.on(Converter.EVENT_END, ({ project }) => {
    for (const member of Object.values(project.reflections)) {
      for (const link of ["inheritedFrom", "overwrites"]) {
        if (/_base\b|^__type/.test(member[link]?.name ?? "")) member[link] = undefined
      }
    }
  })
}
