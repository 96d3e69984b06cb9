/**
 * The marked secrets, their files, and servers on loopback: some accept the secrets, and others refuse and quote them.
 */
import { Effect } from "effect"
import { execFileSync } from "node:child_process"
import { readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { text } from "node:stream/consumers"
import { CommandType } from "../../src/Protocol/frame.ts"
import { pulsar } from "../../src/Protocol/PulsarApiGenerated.js"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { folder } from "../cli/runCli.ts"
import { type Intercept, startGateway } from "../support/gateway.ts"
import { makeWitness } from "./witness.ts"

/** It doesn't look like a JWT, which the command line would mask. */
export const secret = "m4rked-s3cret-Zq7"

/** Issues the secret as a token at `/token`, hangs up at `/cut`, and otherwise refuses in the form that the caller expects. */
const answer: Intercept = async (request, response) => {
  const { headers: { authorization = "", ...headers }, url = "" } = request
  const login = authorization.startsWith("Basic ") ? atob(authorization.slice(6)) : ""
  const quote = `${await text(request)} ${authorization} ${login} ${login.split(":")[1]} ${Object.values(headers)}`
  if (url.startsWith("/cut")) response.destroy()
  else if (url === "/token") response.end(JSON.stringify({ access_token: secret, expires_in: 3600 }))
  else if (url.startsWith("/bucket")) {
    const own = Object.entries(headers).filter(([name]) => name.startsWith("x-amz"))
    response.writeHead(403).end(`<Error><Code>AccessDenied</Code><Message>${own}</Message></Error>`)
  } else if (url.startsWith("/page")) response.end(quote)
  // JSON may escape any character.
  else response.writeHead(401).end(JSON.stringify({ error: quote, message: quote }).replaceAll("-", "\\u002d"))
}

export const makeWorld = Effect.gen(function*() {
  const cwd = yield* folder
  const selfSigned =
    "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out cert -subj /CN=test " +
    "-addext subjectAltName=IP:127.0.0.1"
  execFileSync("openssl", selfSigned.split(" "), { cwd, stdio: "ignore" })
  const [cert, key] = ["cert", "key"].map((name) => readFileSync(join(cwd, name), "utf8"))
  let files = 0
  const fileOf = (content: string) => {
    const path = join(cwd, `${files++}`)
    writeFileSync(path, content)
    return path
  }

  const broker = yield* TestBroker.make({ adminPort: 0, tls: { cert, key, clientCa: cert } })
  const refusing = yield* TestBroker.make()
  refusing.on(
    "CONNECT",
    "always",
    TestBroker.reply(({ command }) => ({
      type: CommandType.ERROR,
      error: {
        requestId: -1,
        error: pulsar.proto.ServerError.AuthenticationError,
        message: `refused: ${Buffer.from(command.connect!.authData)}`
      }
    }))
  )
  return {
    // The key's second line begins inside its private number.
    ...makeWitness([secret, key.split("\n")[2].slice(0, 20)]),
    cert,
    key,
    fileOf,
    broker,
    refusing,
    web: (yield* startGateway(undefined, answer)).url,
    tlsWeb: (yield* startGateway(undefined, answer, { cert, key })).url
  }
})

export type World = Effect.Success<typeof makeWorld>
