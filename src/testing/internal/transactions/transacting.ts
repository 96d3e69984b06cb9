/**
 * Answers to the commands that clients send to a transaction coordinator.
 */
import { assignTopic } from "../../../Client/transactions/coordinatorSession.ts"
import { CommandType } from "../../../Protocol/frame.ts"
import { type Long, pulsar } from "../../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../../Protocol/uint64.ts"
import type { Broker } from "../broker.ts"
import type { Handlers } from "../connection.ts"
import { type Refusal, refusal } from "../refusal.ts"
import { nameOfTransaction, type Transaction, type TransactionFields } from "./coordinators.ts"

const isElsewhere = (broker: Broker, id: number): boolean =>
  id >= broker.cluster.options.transactionCoordinators || broker.redirects.has(`${assignTopic}-partition-${id}`)

const coordinatorsOf = ({ cluster }: Broker, scalable: boolean) =>
  scalable ? cluster.scalableCoordinators : cluster.coordinators

/** A coordinator of scalable topics is always loaded. */
const missing = (broker: Broker, id: number, scalable: boolean): Refusal | undefined =>
  (scalable
      ? id >= broker.cluster.options.transactionCoordinators
      : isElsewhere(broker, id) || !broker.cluster.coordinators.loaded.has(id))
    ? refusal("TransactionCoordinatorNotFound", `Transaction coordinator with id ${id} not found!`)
    : undefined

/** Changes the transaction that a request names. Returns the fields of the answer. */
const change = (
  broker: Broker,
  request: TransactionFields & { readonly requestId: Long; readonly scalable: boolean },
  action: (transaction: Transaction) => void,
  commits?: boolean
) => {
  const { requestId, scalable, txnidLeastBits, txnidMostBits } = request
  const name = nameOfTransaction(request)
  const { open, outcomes } = coordinatorsOf(broker, scalable)
  if (scalable && outcomes.has(name)) {
    const refused = outcomes.get(name) === commits
      ? undefined
      : refusal("InvalidTxnStatus", `The transaction ${name} has ended`)
    return { requestId, txnidLeastBits, txnidMostBits, ...refused }
  }
  const found = missing(broker, Uint64.toNumber(txnidMostBits), scalable) ?? open.get(name) ??
    refusal("TransactionNotFound", `The transaction ${name} is not found`)
  if (!("_tag" in found)) action(found)
  return { requestId, txnidLeastBits, txnidMostBits, ...("_tag" in found ? found : undefined) }
}

export const transacting: Handlers = {
  TC_CLIENT_CONNECT_REQUEST: (connection, { tcClientConnectRequest }) => {
    const { requestId, scalable, tcId } = tcClientConnectRequest!
    const { broker } = connection
    if (broker.cluster.options.transactionCoordinators === 0) {
      return connection.sendError(requestId, "NotAllowedError", "this broker has no transactions")
    }
    const id = Uint64.toNumber(tcId)
    if (!scalable && !isElsewhere(broker, id)) broker.cluster.coordinators.loaded.add(id)
    connection.send({
      type: CommandType.TC_CLIENT_CONNECT_RESPONSE,
      tcClientConnectResponse: { requestId, ...missing(broker, id, scalable) }
    })
  },

  NEW_TXN: (connection, { newTxn }) => {
    const { requestId, scalable, tcId, txnTtlSeconds } = newTxn!
    const { broker } = connection
    const id = Uint64.toNumber(tcId)
    const begun = missing(broker, id, scalable) ??
      coordinatorsOf(broker, scalable).begin(id, Uint64.toNumber(txnTtlSeconds))
    // Send no response if the coordinator has too many open transactions, as a real coordinator does.
    if (begun === undefined) return
    connection.send({
      type: CommandType.NEW_TXN_RESPONSE,
      newTxnResponse: { requestId, ...("_tag" in begun ? begun : { txnidMostBits: id, txnidLeastBits: begun.serial }) }
    })
  },

  ADD_PARTITION_TO_TXN: (connection, { addPartitionToTxn: request }) =>
    connection.send({
      type: CommandType.ADD_PARTITION_TO_TXN_RESPONSE,
      addPartitionToTxnResponse: change(connection.broker, request!, ({ partitions }) => {
        for (const partition of request!.partitions) partitions.add(partition)
      })
    }),

  ADD_SUBSCRIPTION_TO_TXN: (connection, { addSubscriptionToTxn: request }) =>
    connection.send({
      type: CommandType.ADD_SUBSCRIPTION_TO_TXN_RESPONSE,
      addSubscriptionToTxnResponse: change(connection.broker, request!, ({ subscriptions }) => {
        subscriptions.push(...request!.subscription)
      })
    }),

  END_TXN: (connection, { endTxn: request }) => {
    const { broker } = connection
    const commits = request!.txnAction === pulsar.proto.TxnAction.COMMIT
    const end = (transaction: Transaction) => coordinatorsOf(broker, request!.scalable).end(transaction, commits)
    connection.send({
      type: CommandType.END_TXN_RESPONSE,
      endTxnResponse: change(broker, request!, end, commits)
    })
  }
}
