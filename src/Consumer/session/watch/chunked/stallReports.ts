/** The warnings about a standstill, and how often they come. A command stands last, so that it is easy to copy. */
import { keyOf } from "../../../../MessageId.ts"
import { skipCommand, statsCommand, unloadCommand } from "../../../../Warnings/commandText.ts"
import { cureForUnfinished } from "../../chunks/advice.ts"
import * as Limits from "../../chunks/limits.ts"
import { SessionComponent } from "../../sessionComponent.ts"
import type { Watching } from "../check.ts"
import type { Finding } from "./oldestMessage.ts"
import type { Scene, Standstill } from "./standstill.ts"
import { type HiddenCause, lacksChunks } from "./verdicts.ts"

export class StallReports extends SessionComponent<{ readonly watch: Watching }> {
  private readonly reported = new WeakSet<Standstill>()
  private hasReportedRefusal = false
  private warnedAt = -Infinity
  /** The oldest entry at the latest warning. */
  private warnedOf: string | undefined

  rescued(finding: Finding, scene: Scene): void {
    this.warn(
      "message_rescued",
      `${this.describe(finding, scene)}, so this consumer reads it from the topic (chunks.rescueAfter)`
    )
  }

  unfinished(finding: Finding, scene: Scene): void {
    if (!this.isNews(scene)) return
    this.warn(
      "message_incomplete",
      `${this.describe(finding, scene)}. ${cureForUnfinished(this.settings, finding.first)}`
    )
  }

  stalled(finding: Finding, scene: Scene): void {
    const { settings } = this
    if (finding.mayBeBlocked) return this.hidden("abortedChunks", scene)
    // Each broken upload needs a command of its own.
    const isBroken = lacksChunks(finding) && finding.waited >= finding.expiry
    if (isBroken && this.warnedOf !== keyOf(scene.standstill.first)) this.warnedAt = -Infinity
    const rescue = scene.standstill.holder.isUnknown ?
      `allow ${
        2 * Limits.sparePlaces
      } more consumers and subscriptions on the topic, since its rescue needs two temporary subscriptions` :
      settings.rescueMillis !== undefined
      ? "wait for its rescue (chunks.rescueAfter)"
      : "let the consumers take it with chunks.rescueAfter"
    const advice = lacksChunks(finding)
      ? "Other consumers may be handling the later messages of the backlog. But if they get nothing either, this message holds " +
        `those up. ${cureForUnfinished(settings, finding.first)}`
      : "Another consumer may be handling it, or have nacked it. But if a consumer has just gone, the broker keeps the message for it; " +
        `${rescue}, or free it now with: ${unloadCommand(settings.topic)}`
    this.warnOfStall(`${this.describe(finding, scene)}. ${advice}`, scene)
  }

  hidden(cause: HiddenCause, scene: Scene): void {
    const { standstill, view } = scene
    if (cause === "refused" && this.hasReportedRefusal) return
    // Each standstill at hidden entries needs a command of its own.
    if (standstill.reading.isOldestLeftOut && this.isNews(scene)) this.warnedAt = -Infinity
    this.hasReportedRefusal ||= cause === "refused"
    this.warnOfStall(
      `subscription ${this.settings.subscribe.subscription} has not got past the message at ${
        keyOf(standstill.first)
      }, and ` +
        `this consumer gets nothing new from a backlog of ${view.backlog} entries. They may be delayed, or with other consumers. ` +
        this.explain(cause, standstill),
      scene
    )
  }

  private explain(cause: HiddenCause, { reading }: Standstill): string {
    const { partition, subscribe, topic } = this.settings
    const unload = "If a consumer has gone in the middle of a chunked message, the broker withholds that. " +
      `Free it with: ${unloadCommand(topic)}`
    switch (cause) {
      case "refused":
        return "But the broker refuses the temporary Exclusive subscriptions that would tell. If the topic has chunked messages, " +
          `allow those. See the backlog with: ${statsCommand(topic)}`
      case "failingRescue":
        return `The rescued message has failed, and the next rescue waits for it. ${unload}`
      case "beyondSearch":
        return "But a later chunked message may block them, which no rescue reaches before it is the oldest. " +
          `Look for it with: ${statsCommand(topic)}`
      case "abortedChunks":
        return "But the broker hides entries from a temporary subscription, and those block a Shared subscription if they are chunks of an " +
          (reading.isOldestLeftOut
            ? "aborted transaction. "
            : "aborted transaction. If the command doesn't help, unload the topic. ") +
          "Unless the broker has an entry filter, which hides healthy messages too, remove them with: " +
          skipCommand(
            topic,
            subscribe.subscription,
            reading.suspectRuns(this.deps.watch.furthest).map((entry) => `${keyOf(entry)}:${partition}`)
          )
      case "behindHandler":
        return "A live consumer holds that message. If another has gone in the middle of a later one, its rescue waits for that " +
          `handler. See the backlog with: ${statsCommand(topic)}`
      case "laterMessage":
        return `But chunks.rescueAfter reaches only the oldest message. ${unload}`
    }
  }

  private isNews({ standstill }: Scene): boolean {
    const isNews = !this.reported.has(standstill)
    this.reported.add(standstill)
    return isNews
  }

  private warnOfStall(text: string, { standstill }: Scene): void {
    const { now } = this.deps.timers
    if (standstill.isReadByPeer || now - this.warnedAt < Limits.warnAgainMillis) return
    this.warnedAt = now
    this.warnedOf = keyOf(standstill.first)
    this.warn("subscription_stalled", text)
  }

  private describe(finding: Finding, { standstill }: Scene): string {
    const { first, kind, since, trace: { found, head } } = finding
    const seconds = Math.round((this.deps.timers.now - Math.min(since, standstill.since)) / 1000)
    const message = `${kind === "small" ? "" : "chunked "}message at ${keyOf(first)}`
    return `subscription ${this.settings.subscribe.subscription} has not got past the ${message} for ${seconds} s` +
      (lacksChunks(finding) ? `. It is unfinished: ${found.length} of ${head.numChunksFromMsg} chunks are stored` : "")
  }
}
