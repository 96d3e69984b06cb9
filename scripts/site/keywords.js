/**
 * The words that people search for, where a section answers them in other words. By a page's title, and then by a heading; the
 * empty heading is the page's introduction. The site's build fails for a section that doesn't exist.
 */
export const keywords = {
  "Getting started": {
    "": "quickstart tutorial hello example",
    "Topics, subscriptions and partitions": "group subscription type shared exclusive fanout scale instances name",
    "Getting a broker": "local docker standalone development testcontainers",
    "A worker": "layer provide dependency injection singleton reuse",
    "Install": "npm pnpm yarn",
    "Runtimes": "node version bun deno supported"
  },
  "Connecting": {
    "": "layer url env environment variables config bootstrap servers hosts",
    "What reconnects": "connection lost automatic resilience",
    "Client options": "keepalive heartbeat timeout",
    "Several clusters": "geo replication region disaster recovery backup"
  },
  "Sending": {
    "Send many messages": "bulk throughput fire forget",
    "Keys and order": "partition",
    "Batching and compression": "linger lz4 zstd gzip snappy"
  },
  "Large messages": { "Send": "file message too large size limit" },
  "Many tenants": { "": "multi-tenant noisy neighbour fairness isolation webhook 429" },
  "Producer reference": {
    "": "event time timestamp",
    "Options": "router routing partitioner",
    "Back pressure": "backpressure queue full pending memory",
    "Sequence ids and deduplication": "idempotent",
    "Flush and shutdown": "flush"
  },
  "Consuming": {
    "": "subscribe handler listener earliest",
    "Order": "ordering fifo sequential concurrency",
    "Receive and acknowledge manually": "commit offset poll wait",
    "Stop a consumer": "graceful shutdown drain"
  },
  "Consumer reference": {
    "Subscriptions": "temporary ephemeral durable",
    "Acknowledging": "cumulative",
    "Flow control": "prefetch memory queue buffer backpressure pause resume throttle",
    "Several topics": "regex wildcard",
    "Key_Shared": "rebalance sticky hash",
    "Seek": "reset cursor offset",
    "Unsubscribe": "delete"
  },
  "Failures, retries and dead letters": {
    "": "retries attempts requeue reject backoff",
    "Dead letters": "queue poison",
    "Resend dead letters": "redrive replay dlq"
  },
  "Recipes": { "Rebuild a read model": "replay reprocess projection backfill timestamp" },
  "Readers and table views": {
    "Where to begin": "serialize store id",
    "Table views": "compacted compaction latest tombstone ktable"
  },
  "Codecs and schemas": {
    "": "json serialize deserialize typed validation binary raw bytes",
    "Messages that can't be decoded": "malformed invalid poison deserialization parse"
  },
  "Codec reference": { "A codec of your own": "custom serializer" },
  "Schema evolution": { "": "registry compatibility incompatible version", "What may change": "add field breaking" },
  "Errors": {
    "": "catch handling retryable types",
    "Reasons": "permission denied unauthorized refused econnrefused found busy"
  },
  "Guarantees": { "": "at least once delivery semantics" },
  "Deploying and observing": {
    "Health": "health check readiness liveness probe kubernetes status",
    "Stop and replace a worker": "rolling restart",
    "Log": "logger",
    "Metrics": "prometheus grafana",
    "Tracing": "opentelemetry otel spans"
  },
  "Security": {
    "TLS": "mtls mutual",
    "Authentication": "password token refresh rotate",
    "OAuth 2": "oauth2 oidc credentials"
  },
  "Operations": {
    "": "troubleshooting stats",
    "A backlog grows": "lag behind slow",
    "A consumer is silent": "stuck hangs nothing",
    "Messages disappear": "lost missing"
  },
  "Verification": { "": "supported versions compatibility" },
  "Performance": { "Advice": "tuning latency throughput" },
  "Testing": { "": "unit integration fake vitest" },
  "Admin client": { "": "create partitioned topic namespace tenant", "Policies": "retention ttl quota" },
  "Command line": { "": "cli" },
  "Transactions": { "": "atomic commit" },
  "Coming from another client": { "": "migrate", "From kafkajs": "kafka" },
  "Promises: without Effect": { "": "async await plain node javascript express nestjs" }
}
