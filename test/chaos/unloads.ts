/** Learns of unloads from the frames that pass the proxy. A restarted broker also unloads its topics unasked. */
import * as Frame from "../../src/Protocol/frame.ts"
import type { Observer } from "./Proxy.ts"

/** Calls `onUnload` with the topic, without its partition, whenever the broker closes a durable consumer. */
export const watchUnloads = (onUnload: (topic: string) => void): Observer => () => {
  const topics = new Map<string, string>()
  return (direction, frame) => {
    const decoded = Frame.decodeFrame(frame.subarray(4))
    if (decoded._tag === "Failure") return
    const { closeConsumer, subscribe, type } = decoded.success.command
    if (type === Frame.CommandType.SUBSCRIBE && subscribe!.durable) {
      topics.set(`${subscribe!.consumerId}`, subscribe!.topic.replace(/-partition-\d+$/, ""))
    }
    if (type !== Frame.CommandType.CLOSE_CONSUMER || direction !== "down") return
    const topic = topics.get(`${closeConsumer!.consumerId}`)
    if (topic !== undefined) onUnload(topic)
  }
}
