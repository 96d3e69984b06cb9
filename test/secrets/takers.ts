/**
 * Asks the compiler which public functions and methods take a secret, and in which parameters and options.
 *
 * A secret is a `Redacted`, or has a name like `password`. Every function of a module `Auth` counts too, and every one
 * with `tls` in its name.
 */
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { API, type Checker, SignatureKind, type Symbol, SymbolFlags, type Type } from "typescript/sync"
import { exportedFiles } from "../../scripts/build/exports.ts"

const root = join(import.meta.dirname, "../..")

const sourceOf = (built: string): string => built.replace("./dist/", "src/").replace(/\.js$/, ".ts")

const secretName = /secret|passw|passphrase|(?<!set)token$|(private|api|cert).?keys?$|^credentials?$|^(auth|tls)$/i

const takersIn = (checker: Checker, modules: ReadonlyArray<readonly [name: string, module: Symbol]>) => {
  const isOwn = ({ declarations }: Symbol) =>
    declarations.some(({ path }) => !/node_modules|Generated|\/lib\./.test(path))
  const isPublic = (symbol: Symbol) =>
    isOwn(symbol) && !symbol.name.includes("#") && !symbol.getJsDocTags(checker).some(({ name }) => name === "internal")
  const typeOf = (symbol: Symbol) => checker.getTypeOfSymbol(symbol)!
  const membersOf = (type: Type) => checker.getPropertiesOfType(type).filter(isPublic)

  /** The names of the members that hold a secret, at any depth. The empty name is the type itself. */
  const known = new Map<Type, ReadonlyArray<string>>()
  const secretsIn = (type: Type): ReadonlyArray<string> => {
    if (!known.has(type)) known.set(type, []).set(type, [...new Set(search(type))])
    return known.get(type)!
  }
  const secretsAt = (symbol: Symbol) => {
    const inner = secretsIn(typeOf(symbol)).map((name) => name || symbol.name)
    return secretName.test(symbol.name) ? [symbol.name, ...inner] : inner
  }
  const search = (type: Type): ReadonlyArray<string> => {
    if (type.isUnionType() || type.isIntersectionType()) return type.getTypes().flatMap(secretsIn)
    if (!type.isObjectType()) return []
    const symbol = type.getSymbol()
    if (symbol?.name === "Redacted") return [""]
    // A foreign type, such as an Effect or an array, holds a secret only through its type arguments.
    if (type.isTypeReference() && !(symbol && isOwn(symbol))) return checker.getTypeArguments(type).flatMap(secretsIn)
    return [
      ...membersOf(type).flatMap(secretsAt),
      ...checker.getIndexInfosOfType(type).flatMap(({ valueType }) => secretsIn(valueType)),
      ...checker.getSignaturesOfType(type, SignatureKind.Call)
        .flatMap((signature) => secretsIn(checker.getReturnTypeOfSignature(signature)!))
    ]
  }

  const takers: Record<string, ReadonlyArray<string>> = {}
  const seen = new Set<Symbol>()
  const visit = (name: string, exported: Symbol): void => {
    const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
    if (seen.has(symbol) || !isPublic(symbol)) return
    seen.add(symbol)
    const members = symbol.flags & SymbolFlags.ValueModule
      ? checker.getExportsOfModule(symbol)
      : symbol.flags & (SymbolFlags.Interface | SymbolFlags.Class)
      ? membersOf(checker.getDeclaredTypeOfSymbol(symbol))
      : []
    for (const member of members) visit(`${name}.${member.name}`, member)
    if (!(symbol.flags & SymbolFlags.Value)) return
    const parameters = [SignatureKind.Call, SignatureKind.Construct]
      .flatMap((kind) => checker.getSignaturesOfType(typeOf(symbol), kind))
      // Only the client constructs messages.
      .filter(({ declaration }) =>
        !/\/message\.ts$/i.test(declaration?.path ?? "") || !(symbol.flags & SymbolFlags.Class)
      )
      .flatMap((signature) => signature.getParameters())
    const names = [...new Set(parameters.flatMap(secretsAt))].sort()
    if (names.length > 0 || (parameters.length > 0 && /\bAuth\.|tls/i.test(name))) takers[name] = names
  }
  for (const [name, module] of modules) visit(name, module)
  return takers
}

/** The names of the secrets that each function takes, such as `{ "Auth.basic": ["password"] }`. */
export const findTakers = (): Readonly<Record<string, ReadonlyArray<string>>> => {
  const api = new API({ cwd: root })
  try {
    const [{ checker, program }] = api.createSnapshot({ openProjects: [join(root, "tsconfig.build.json")] })
      .getProjects()
    const modules = Object.entries(exportedFiles(readFileSync(join(root, "package.json"), "utf8")))
      .filter(([key, built]) => key !== "." && built.endsWith(".js"))
      .map(([key, built]) =>
        [key.slice(2), checker.getSymbolAtLocation(program.getSourceFile(join(root, sourceOf(built)))!)!] as const
      )
    return takersIn(checker, modules)
  } finally {
    api.close()
  }
}
