/**
 * Accepts a client: joins a new connection to its broker and to the handlers of all commands.
 */
import type { Broker } from "./broker.ts"
import { Connection, type Handlers } from "./connection.ts"
import { consuming } from "./consuming.ts"
import { producing } from "./producing.ts"
import { requests } from "./requests.ts"
import { scalableCommands } from "./scalable/commands.ts"
import { transacting } from "./transactions/transacting.ts"
import type { Session, Wire } from "./wire.ts"

const handlers: Handlers = { ...requests, ...producing, ...consuming, ...transacting }
const withScalable: Handlers = { ...handlers, ...scalableCommands }

export const accept = (broker: Broker, wire: Wire): Session => {
  const known = broker.cluster.options.scalableTopics ? withScalable : handlers
  const connection = new Connection(++broker.connectionsSoFar, broker, wire, known)
  broker.connections.set(connection.id, connection)
  if (!broker.isReading) wire.pause()
  return connection
}
