/**
 * The advice in error messages that names an option. The command line replaces each text with one that names its flag.
 */
export const advice = {
  checkAdminUrl: "check adminUrl",
  useTlsForIssuer: "write https://, or set allowInsecure",
  trustTokenEndpoint: "if you trust that address, set tokenEndpoint to it",
  checkIssuerTls: "check ca, cert and key in the option tls of Auth.oauth2Certificate",
  nameIssuer: "add the field, or set the option issuerUrl",
  registerNothing: "change the codec, or register nothing (Codec.withoutSchema)",
  // Keep this after `registerNothing`, which begins with the same words: the command line replaces the texts in this order.
  changeCodec: "change the codec",
  takeDefinition:
    "give the codec the topic's definition; with a schema of its own, it can also take that itself if you " +
    "set register: false and leave out the option definition",
  makeOptional: "check the name; a new field needs Schema.optionalKey, or a default in an Avro definition",
  dedicateConnection: "give the limited topic's producer dedicatedConnection: true",
  lowerBatchSize: "set batching.maxBytes well below that limit",
  lowerChunkSize: "set maxMessageSize well below that limit",
  useChunks: "choose sending: \"auto\" and set maxMessageSize well below that limit"
} as const

export type Advice = keyof typeof advice
