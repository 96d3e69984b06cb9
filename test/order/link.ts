/** A worker's way to the broker, which can be slow, cut, or gone for good as after a kill. */
import { Deferred, Effect } from "effect"
import * as Socket from "effect/socket/Socket"
import type { Transport } from "../../src/Transport.ts"

const lost = new Socket.SocketError({ reason: new Socket.SocketCloseError({ code: 1006 }) })

/** Hears what a client writes to one connection, and what it reads, at the moment when it does. */
export interface Tap {
  readonly onWritten: (bytes: Uint8Array) => void
  readonly onRead: (bytes: Uint8Array) => void
  readonly onLost: () => void
}

export const linkTo = (serviceUrl: string, direct: Transport["Service"], latency: number, makeTap?: () => Tap) => {
  const { hostname: host, port } = new URL(serviceUrl)
  let end = Deferred.makeUnsafe<never, Socket.SocketError>()
  const travel = latency === 0 ? Effect.void : Effect.sleep(latency)

  const wrap = (socket: Socket.Socket) => {
    const ownEnd = end
    const tap = makeTap?.()
    const untilCut = <A>(step: Effect.Effect<A, Socket.SocketError>) =>
      Effect.suspend(() =>
        Deferred.isDoneUnsafe(ownEnd) ? Effect.fail(lost) : Effect.raceFirst(step, Deferred.await(ownEnd))
      ).pipe(Effect.tapError(() => Effect.sync(() => tap?.onLost())))
    const tell = (hear: Tap["onRead"] | undefined, chunks: ReadonlyArray<unknown>) =>
      Effect.sync(() => chunks.forEach((chunk) => chunk instanceof Uint8Array && hear?.(chunk)))
    const read = ({ pull }: Socket.Reader) =>
      Effect.tap(untilCut(Effect.tap(pull, travel)), (chunks) => tell(tap?.onRead, chunks))
    const write = (chunks: ReadonlyArray<unknown>, step: Effect.Effect<void, Socket.SocketError>) =>
      untilCut(tell(tap?.onWritten, chunks).pipe(Effect.andThen(travel), Effect.andThen(step)))
    return Socket.make({
      reader: Effect.andThen(untilCut(Effect.void), socket.reader).pipe(
        Effect.map((reader) => ({ ...reader, pull: read(reader) }))
      ),
      writer: Effect.map(socket.writer, (writer) => ({
        write: (chunk) => write([chunk], writer.write(chunk)),
        writeAll: (chunks) => write(chunks, writer.writeAll(chunks))
      }))
    })
  }

  const kill = () => void Deferred.doneUnsafe(end, Effect.fail(lost))
  const transport: Transport["Service"] = {
    ...direct,
    connect: () => Effect.map(direct.connect({ host, port: Number(port), tls: undefined }), wrap)
  }
  return {
    transport,
    kill,
    cut: () => {
      const old = end
      end = Deferred.makeUnsafe()
      Deferred.doneUnsafe(old, Effect.fail(lost))
    }
  }
}
