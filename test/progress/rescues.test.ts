/** Rare histories in which the broker withholds several messages of a Shared subscription. */
import { check } from "./check.ts"
import { historyOf } from "./history.ts"

// Ten messages are rescued in a row.
check("history", 824, historyOf)

// The idle consumer would resubscribe before it has learnt that nobody holds the message.
check("history", 3788, historyOf)

// It resubscribes between two rescues, and the second must not wait for `rescueAfter` again.
check("default rescue", 4172, (seed) => ({ ...historyOf(seed), hasDefaultRescue: true }))
