/** Reads a chunked message's uuid, if this client has made it. */

const ownUuid = /^(.*)-\d+-([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})$/s

/** The producer's name, and the random id of its instance. */
export const originOf = (uuid: string): { readonly name: string; readonly instance: string } | undefined => {
  const match = ownUuid.exec(uuid)
  return match === null ? undefined : { name: match[1], instance: match[2] }
}

/** All uuids of one producer agree in this part. The last 12 digits tell apart its messages with one sequence id. */
export const signerOf = (uuid: string): string => uuid.slice(-36, -12)
