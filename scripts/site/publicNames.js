/**
 * A TypeDoc plugin that hides the unexported types which public ones extend, such as the compiler's `_base` constants. The
 * inherited members stay. It also shows Effect's types with their modules, as in `Duration.Input`.
 */
import { Converter, makeRecursiveVisitor } from "typedoc"

const qualify = makeRecursiveVisitor({
  reference(type) {
    const module = type.package === "effect" ? /(\w+)\.(?:d\.)?ts$/.exec(type.symbolId?.packagePath)?.[1] : undefined
    if (module !== undefined && type.name !== module && !type.name.includes(".")) type.name = `${module}.${type.name}`
  }
})

export const load = (app) => {
  app.converter.on(Converter.EVENT_END, ({ project }) => {
    const isPrivate = (type) => type.package === project.packageName && !type.reflection
    for (const member of Object.values(project.reflections)) {
      for (const type of [member.type, member.default, ...member.extendedTypes ?? []]) type?.visit(qualify)
      if (member.extendedTypes?.some(isPrivate)) member.extendedTypes = member.typeHierarchy = undefined
      for (const link of ["inheritedFrom", "overwrites"]) {
        if (member[link] && !member[link].reflection) member[link] = undefined
      }
    }
  })
}
