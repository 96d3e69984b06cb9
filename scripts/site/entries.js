/**
 * The entries of the API reference, for the links and the search. As a TypeDoc plugin, it gives an anchor to each commented member of an
 * object type without a name. TypeDoc has none for those, such as a producer's options, which are an intersection.
 */
import { Comment, KindRouter, ReflectionKind } from "typedoc"

/** The alternatives of a type, and the parts of an intersection. */
const partsOf = (type) => type?.types?.flatMap(partsOf) ?? (type ? [type] : [])

const ownMembersOf = ({ type }) => partsOf(type).flatMap((part) => part.declaration?.children ?? [])

class MemberRouter extends KindRouter {
  buildChildPages(target, pages) {
    super.buildChildPages(target, pages)
    if (target.kindOf(ReflectionKind.TypeAlias)) this.anchorMembers(target, target)
  }

  buildAnchors(target, page) {
    super.buildAnchors(target, page)
    if (target.kindOf(ReflectionKind.Property) && this.hasUrl(target)) this.anchorMembers(target, page)
  }

  /** TypeDoc may not show a member without a comment. Of the members that a union has under one name, the first gets the anchor. */
  anchorMembers(holder, page) {
    const members = ownMembersOf(holder).filter((it) => it.hasComment())
    for (const [first] of Map.groupBy(members, ({ name }) => name).values()) {
      if (!this.hasUrl(first)) this.buildAnchors(first, page)
    }
  }
}

const modules = { "testing/TestBroker": "TestBroker", "testing/promises": "promises" }

/** The name that a program writes, such as `Consumer.Options.ackGrouping.maxDelay`. */
export const pathOf = ({ kind, name, parent }) =>
  parent.isProject()
    ? modules[name] ?? name
    : kind === ReflectionKind.TypeLiteral
    ? pathOf(parent)
    : `${pathOf(parent)}.${name}`

/** The members of a value of this type, also through the types that it names. */
const membersOf = (holder) => [
  ...holder.children ?? [],
  ...partsOf(holder.type ?? holder.getSignature?.type).map((part) => part.declaration ?? part.reflection)
    .filter((it) => it?.isDeclaration()).flatMap(membersOf)
]

/** Returns an `Entry` of names.ts, with its kind, for each name with a URL. */
export const entriesOf = (router) => {
  const skipped = ReflectionKind.Reference | ReflectionKind.Constructor
  // The generated protocol types would crowd out the client's own names.
  const all = router.getLinkTargets()
    .filter((it) => it.isDeclaration() && !it.kindOf(skipped) && !pathOf(it).startsWith("Protocol."))
  const paths = new Map(all.map((it) => [it, new Set([pathOf(it)])]))
  const follow = (holder, path, depth) => {
    for (const member of membersOf(holder)) {
      paths.get(member)?.add(`${path}.${member.name}`)
      if (depth > 1) follow(member, `${path}.${member.name}`, depth - 1)
    }
  }
  for (const it of all) {
    if (it.kindOf(ReflectionKind.Module)) paths.get(it).add(`effect-pulsar/${it.name}`)
    if (it.kindOf(ReflectionKind.ClassOrInterface | ReflectionKind.TypeAlias)) follow(it, pathOf(it), 3)
  }
  // TypeDoc doesn't know the original of a member that is inherited through `Omit` or `Pick`.
  const sourceOf = ({ comment, name }) => `${name} ${Comment.combineDisplayParts(comment?.summary)}`
  const isInherited = (it) => it.flags.isInherited || (!it.parent.isProject() && isInherited(it.parent))
  const originals = new Set(all.filter((it) => !isInherited(it)).map(sourceOf))
  // Where a union's alternatives differ in a member, as in `sending`, only the type's own comment is about all of them.
  const urlOf = (it) => {
    const alias = it.parent.parent
    const variants = alias?.kindOf(ReflectionKind.TypeAlias)
      ? ownMembersOf(alias).filter(({ name }) => name === it.name)
      : []
    return router.getFullUrl(variants.length > 1 && variants.includes(it) ? alias : it)
  }
  return all.map((it) => ({
    paths: [...paths.get(it)],
    kind: it.kind,
    url: urlOf(it),
    isCopy: isInherited(it) && originals.has(sourceOf(it))
  }))
}

export const load = (app) => app.renderer.defineRouter("members", MemberRouter)
