/**
 * The advice in error messages that names an option. The command line has flags in their place, and its own words for each.
 */
export const advice = {
  checkAdminUrl: "check adminUrl",
  useTlsForIssuer: "write https://, or set allowInsecure",
  trustTokenEndpoint: "if you trust that address, set tokenEndpoint to it",
  nameIssuer: "add the field, or set the option issuerUrl",
  registerNothing: "change the codec, or register nothing (Codec.withoutSchema)",
  dedicateConnection: "give the limited topic's producer dedicatedConnection: true",
  lowerBatchSize: "set batching.maxBytes well below that limit",
  lowerChunkSize: "set maxMessageSize well below that limit",
  useChunks: "choose sending: \"auto\" and set maxMessageSize well below that limit"
} as const

export type Advice = keyof typeof advice
