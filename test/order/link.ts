/** A worker's way to the broker, which can be slow, cut, or gone for good as after a kill. */
import { Deferred, Effect } from "effect"
import * as Socket from "effect/socket/Socket"
import type { Transport } from "../../src/Transport.ts"

const lost = new Socket.SocketError({ reason: new Socket.SocketCloseError({ code: 1006 }) })

export const linkTo = (serviceUrl: string, direct: Transport["Service"], latency: number) => {
  const { hostname: host, port } = new URL(serviceUrl)
  let end = Deferred.makeUnsafe<never, Socket.SocketError>()
  const travel = latency === 0 ? Effect.void : Effect.sleep(latency)

  const wrap = (socket: Socket.Socket) => {
    const ownEnd = end
    const untilCut = <A>(step: Effect.Effect<A, Socket.SocketError>) =>
      Effect.suspend(() =>
        Deferred.isDoneUnsafe(ownEnd) ? Effect.fail(lost) : Effect.raceFirst(step, Deferred.await(ownEnd))
      )
    return Socket.make({
      reader: Effect.andThen(untilCut(Effect.void), socket.reader).pipe(
        Effect.map((reader) => ({ ...reader, pull: untilCut(Effect.tap(reader.pull, travel)) }))
      ),
      writer: Effect.map(socket.writer, (writer) => ({
        write: (chunk) => untilCut(Effect.andThen(travel, writer.write(chunk))),
        writeAll: (chunks) => untilCut(Effect.andThen(travel, writer.writeAll(chunks)))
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
