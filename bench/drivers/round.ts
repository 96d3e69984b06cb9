/** Starts a measurement. The result ends it, and prints the figures. */
export const startRound = (count: number): () => void => {
  const [cpu, began] = [process.cpuUsage(), performance.now()]
  return () => {
    const { system, user } = process.cpuUsage(cpu)
    console.log(JSON.stringify({
      msgs_per_s: count / (performance.now() - began) * 1000,
      cpu_s: (system + user) / 1e6,
      peak_rss_mb: process.resourceUsage().maxRSS >> 10
    }))
  }
}
