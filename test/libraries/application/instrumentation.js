/** Makes the client at the server's start, so that the routes have another copy of the package than the client has. */
export async function register() {
  if (process.env.NEXT_RUNTIME === "nodejs") await import("./lib/pulsar.js")
}
