/**
 * A TypeDoc plugin that hides the unexported types which public ones extend, such as the compiler's `_base` constants. The
 * inherited members stay.
 */
import { Converter } from "typedoc"

export const load = (app) => {
  app.converter.on(Converter.EVENT_END, ({ project }) => {
    const isPrivate = (type) => type.package === project.packageName && !type.reflection
    for (const member of Object.values(project.reflections)) {
      if (member.extendedTypes?.some(isPrivate)) member.extendedTypes = member.typeHierarchy = undefined
      for (const link of ["inheritedFrom", "overwrites"]) {
        if (member[link] && !member[link].reflection) member[link] = undefined
      }
    }
  })
}
