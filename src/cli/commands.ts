/** The tree of all commands. `main.ts` runs it as a process. */
import * as Cause from "effect/Cause"
import * as CliConfig from "effect/cli/CliConfig"
import * as CliOutput from "effect/cli/CliOutput"
import * as Command from "effect/cli/Command"
import * as GlobalFlag from "effect/cli/GlobalFlag"
import * as Effect from "effect/Effect"
import { readFileSync } from "node:fs"
import { broker } from "./broker.ts"
import { claim } from "./claims/claim.ts"
import { normalize } from "./input/argv.ts"
import { Quiet, Verbose } from "./input/flags.ts"
import { letters } from "./letters/letters.ts"
import { consume } from "./messages/consume.ts"
import { produce } from "./messages/produce.ts"
import { read } from "./messages/read.ts"
import * as Errors from "./output/errors.ts"
import { withNotes } from "./output/help.ts"
import * as Output from "./output/output.ts"
import { schema } from "./schemas/schema.ts"
import { reset, skip, unsubscribe } from "./subscriptions/subscription.ts"
import { inspect } from "./topics/inspect.ts"
import { topic } from "./topics/layouts.ts"
import { policies } from "./topics/policies.ts"
import { namespaces, stats, subscriptions, topics } from "./topics/stats.ts"
import { top } from "./topics/top.ts"
import { create, deleteTopic, partitions, subscribe, unload } from "./topics/topicChanges.ts"
import { transactions } from "./topics/transactions.ts"

const { version }: { readonly version: string } = JSON.parse(
  readFileSync(new URL("../../package.json", import.meta.url), "utf8")
)

const root = Command.make(Output.name).pipe(
  Command.withDescription(withNotes(
    `Send and receive messages of any size through Apache Pulsar, and look after topics.

The broker is named by --url or PULSAR_URL, its admin API by --admin-url or PULSAR_ADMIN_URL, a token by --token or PULSAR_TOKEN.
--config reads all of them from Pulsar's client.conf.

Exit codes:
  0    all is done: sent and confirmed, or received, written and acknowledged
  1    the broker, the network or a file said no; the one line on standard error tells what to change
  2    the command line can't be right, or lacks --yes; nothing was changed
  3    consume --to-end has left a part of the backlog
  130  interrupted (Ctrl-C); 143: terminated (SIGTERM). The broker was told goodbye
  141  the reader of standard output went away

For all commands:`,
    [
      "A size is written as 1048576, 5MB (5,000,000 bytes) or 5MiB, and a duration as 500ms, 1h30m or 7d.",
      "A message id is 12:3:-1 (ledger, entry and partition), or with a batch index 12:3:-1:7. The id of a chunked " +
      "message names its first and last chunk: 12:1:-1..12:3:-1. You can write ; for the two dots, as JSON output " +
      "and logs do. The Node addon's form '(12,3,-1,7)' works too.",
      "Credential files are UTF-8, or UTF-16 with a byte order mark. For an OAuth 2 issuer with a private certificate authority, set " +
      "NODE_EXTRA_CA_CERTS, or --oauth2-ca with --oauth2-cert.",
      "PULSAR_CONTEXT and PULSAR_CLIENT_CONF choose a configuration file only if no flag or variable gives an " +
      "address.",
      "From a client.conf, the commands read brokerServiceUrl, webServiceUrl (which alone is enough), authPlugin, " +
      "authParams, tlsTrustCertsFilePath, tlsCertificateFilePath, tlsKeyFilePath and tlsAllowInsecureConnection. " +
      "Plugins other than token, OAuth 2, TLS and basic are refused, and so are key stores and proxyServiceUrl. " +
      "tlsEnableHostnameVerification can't turn host name verification off. As in Java, a comment needs a line of " +
      "its own.",
      "The plan of a change gives the broker's count of messages as 'at most', or no count, if the change covers " +
      "over 10,000 entries or 64 MiB, a transaction is open, or the command can't connect.",
      "No subscription is changed while a partition has no broker."
    ]
  )),
  Command.withSubcommands([
    produce,
    consume,
    read,
    namespaces,
    topics,
    schema,
    stats,
    subscriptions,
    top,
    reset,
    skip,
    subscribe,
    unsubscribe,
    create,
    partitions,
    policies,
    unload,
    deleteTopic,
    topic,
    transactions,
    letters,
    inspect,
    claim,
    broker
  ]),
  Command.withGlobalFlags([Quiet, Verbose]),
  Command.withExamples([
    { command: "effect-pulsar broker", description: "Run a broker for experiments" },
    {
      command: "effect-pulsar produce greetings --message hello --url pulsar://127.0.0.1:6650",
      description: "Send a text"
    },
    {
      command: "effect-pulsar read greetings --url pulsar://127.0.0.1:6650",
      description: "Read it"
    }
  ])
)

/** Runs a command line, and reports its failure. */
export const runCommand = (argv: ReadonlyArray<string>) =>
  Command.runWith(root, { version })(normalize(argv)).pipe(
    Effect.tapCause((cause) => {
      const error = Cause.squash(cause)
      // The presenter has already printed the usage error.
      return error instanceof Errors.Failure ? Output.report(error) : Effect.void
    }),
    Effect.catchTag("ShowHelp", () => Effect.fail(new Errors.Failure({ message: "", code: Errors.exitCode.usage }))),
    Effect.provideService(
      CliConfig.CliConfig,
      CliConfig.make({ builtIns: [GlobalFlag.Help, GlobalFlag.Version, GlobalFlag.Completions] })
    ),
    Effect.provideService(CliOutput.Presenter, Output.presenterOf(argv))
  )
