/**
 * The guards that tell why an admin call failed. They test the error reasons that `Client/rest/status.ts` chooses.
 */
import type { PulsarError } from "../PulsarError.ts"

/**
 * Whether an admin call failed because the cluster, tenant, namespace, topic, subscription or schema does not exist.
 *
 * @category guards
 */
export const isNotFound = ({ reason }: PulsarError): boolean => reason._tag === "TopicNotFoundError"

/**
 * Whether an admin call failed because the resource to create already exists.
 *
 * @category guards
 */
export const isAlreadyThere = ({ reason }: PulsarError): boolean =>
  reason._tag === "NotAllowedError" && reason.conflict === "exists"

/**
 * Whether the current state forbids the change: clients are connected, a namespace has topics, or another policy
 * conflicts.
 *
 * @category guards
 */
export const isConflict = ({ reason }: PulsarError): boolean =>
  reason._tag === "NotAllowedError" && reason.conflict === "state"

/**
 * Whether an admin call failed because the role lacks a permission, or the broker doesn't support or allow the request.
 *
 * @category guards
 */
export const isNotAllowed = ({ reason }: PulsarError): boolean =>
  reason._tag === "AuthorizationError" || (reason._tag === "NotAllowedError" && reason.conflict === undefined)
