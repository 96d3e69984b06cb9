/** A topic `t` with chosen chunks in the backlog of its subscription `s`, and the command line on it. */
import { Effect } from "effect"
import { PulsarAdmin } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { clientsOf } from "../PulsarAdmin/real.ts"
import { run } from "./runCli.ts"

/** Each word is an entry and its payload. `a1` is the second of message a's three chunks, and a lone letter is a small message. */
export const stage = Effect.fnUntraced(function*(entries: string) {
  const broker = yield* TestBroker.make({ adminPort: 0 })
  broker.createSubscription("t", "s", "earliest")
  const put = (words: string) => {
    for (const word of words.split(" ")) {
      const chunk = {
        uuid: word[0],
        sequenceId: 0,
        chunkId: Number(word[1]),
        numChunksFromMsg: 3,
        totalChunkMsgSize: 6
      }
      broker.publishRaw("t", word.length > 1 ? chunk : {}, word)
    }
  }
  put(entries)
  const env = { PULSAR_URL: broker.serviceUrl, PULSAR_ADMIN_URL: broker.adminUrl! }
  return {
    broker,
    env,
    put,
    cli: (...args: Array<string>) => run(args, { env }),
    waiting: PulsarAdmin.PulsarAdmin.use(({ subscriptions }) => subscriptions.peek("t", "s", 100)).pipe(
      Effect.map((all) => all.map(({ payload }) => Buffer.from(payload!).toString()).join(" ")),
      Effect.provide(clientsOf({ serviceUrl: broker.serviceUrl, adminUrl: broker.adminUrl! }))
    )
  }
})
