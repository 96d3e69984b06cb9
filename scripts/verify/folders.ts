/** Which of the slow and costly test files cover a changed file. */
import { readFileSync } from "node:fs"
import { basename, dirname, join } from "node:path"
import { filesOf } from "../../test/support/testFiles.ts"

const manual = ["docs.", "examples.", "guides.", "guidesJob.", "released/"]
const chunks = ["Consumer/session/chunks/", "Consumer/session/watch/chunked/", "interop/chunks.", "large/"]
const positions = ["Consumer/session/position/", "conformance/continuity.", "conformance/rollovers."]
const reading = ["TableView.", "conformance/continuity.test", "differential/", "large/overlap.", "sweep/"]
const scalable = ["scalable/"]
const sql = ["Sql/", "promises/postgres.", "stored/"]
const transactions = ["Transaction/", "model/"]
/** Sending and consuming in many ways, for the code on which both rest. */
const everyday = [
  ...["applications/", "chaos/silentCut.", "ClaimCheck/claims.", "guarantees/", "interop/plainNode.", "ledger/"],
  ...["secrets/", "stored/", "sweep/", "Transaction/ExactlyOnce."]
]

/**
 * A row stands for a folder and for the module of its name, such as `src/Reader/` and `src/Reader.ts`. A file gets the rows of all
 * the folders above it. Each entry is the beginning of a path in `test/`.
 */
export const rows: Readonly<Record<string, ReadonlyArray<string>>> = {
  "src/Auth": ["secrets/"],
  "src/Checkpoint": [...scalable, "conformance/continuity.test", "stored/"],
  "src/Chunking": [...chunks, "stored/"],
  "src/ClaimCheck": ["ClaimCheck/claims.", "guarantees/", "large/memory.", "stored/"],
  "src/ClaimCheckStore": ["ClaimCheck/", "stored/"],
  "src/Client": [...everyday, "Client/", "Protocol/"],
  "src/Client/clusters": ["Clusters/"],
  "src/Client/inquiry": ["Consumer/session/watch/"],
  "src/Client/rest": ["conformance/http."],
  "src/Client/schemas": ["interop/schemas."],
  "src/Client/segments": scalable,
  "src/Client/transactions": transactions,
  "src/Clusters": ["Clusters/"],
  "src/Codec": ["Codec/", "interop/formats.", "interop/schemas.", "interop/standard.", "stored/"],
  "src/Codec/effectSchema": ["interop/effectful."],
  "src/Codec/registry": ["interop/foreignTopics.", "interop/javaReaders."],
  "src/ConnectionState": ["Client/"],
  "src/Consumer": [...everyday, ...chunks, "Consumer/", "Warnings/", "conformance/continuity.test", "model/", "order/"],
  "src/Consumer/deadLetter": ["interop/letters."],
  "src/Consumer/segments": scalable,
  "src/Consumer/session/position": positions,
  "src/Consumer/session/segments": scalable,
  "src/Encryption": ["interop/encryption.", "secrets/", "stored/"],
  "src/Inspector": ["examples.", "secrets/"],
  "src/Message": everyday,
  "src/MessageId": ["interop/chunks.", "stored/"],
  "src/NodeTransport": ["Client/", "chaos/silentCut.", "interop/plainNode."],
  "src/Producer": [...everyday, "Producer/", "interop/chunks.", "interop/order.", "interop/peers.", "large/"],
  "src/Producer/segments": scalable,
  "src/Protocol": ["Protocol/", "interop/chunks.", "interop/peers.", "large/compressed.", "stored/"],
  "src/PulsarAdmin": ["PulsarAdmin/", "cli/operating.", "cli/subscriptions/"],
  "src/PulsarClient": [...everyday, "Client/"],
  "src/PulsarError": ["guarantees/", "secrets/"],
  "src/Reader": reading,
  "src/Reader/segments": scalable,
  "src/Readiness": ["examples."],
  "src/S3ClaimStore": ["ClaimCheck/s3.", "secrets/", "stored/"],
  "src/Sql": sql,
  "src/SqlInbox": sql,
  "src/SqlOutbox": sql,
  "src/TableView": reading,
  "src/Telemetry": ["examples."],
  "src/Topic": ["guarantees/"],
  "src/TopicName": ["Consumer/PaddedNames.", "guarantees/"],
  "src/TopicSchema": ["interop/foreignTopics.", "interop/schemas."],
  "src/Tracing": ["examples."],
  "src/Transaction": transactions,
  "src/Transport": ["Client/"],
  "src/Warnings": ["Warnings/"],
  "src/cli": [
    "cli/changes.",
    "cli/cli.",
    "cli/input/",
    "cli/messages/",
    "cli/operating.",
    "cli/schemas/",
    "cli/subscriptions/"
  ],
  "src/index": [...manual, "package."],
  "src/internal": everyday,
  "src/options": ["guarantees/", "secrets/"],
  "src/promises": [...manual, "guarantees/", "interop/plainNode.", "package.", "promises/", "secrets/"],
  "src/testing": ["conformance/TestBroker.", "conformance/continuity.test", "model/", "Transaction/ExactlyOnce."],
  "src/testing/internal/scalable": ["scalable/TestBroker."],
  "docs": manual,
  "examples": manual,
  "README": manual,
  "package": ["package."],
  "scripts/build": ["package."]
}

export const rowsFor = (file: string): ReadonlyArray<string> =>
  Object.keys(rows).filter((row) => file.startsWith(`${row}/`) || file.startsWith(`${row}.`))

/** The tests of the changed files' rows. A changed test is among them, and so are the tests that import a changed helper in their folder. */
export const testsFor = (changed: ReadonlyArray<string>): ReadonlyArray<string> => {
  const beginnings = changed.flatMap(rowsFor).flatMap((row) => rows[row])
  const imports = (test: string, helper: string) =>
    dirname(test) === dirname(helper) &&
    readFileSync(join(import.meta.dirname, "../..", test), "utf8").includes(`"./${basename(helper)}"`)
  return Object.values(filesOf("all")).flat().filter((test) =>
    beginnings.some((beginning) => test.startsWith(`test/${beginning}`)) ||
    changed.some((file) => file === test || imports(test, file))
  ).sort()
}
