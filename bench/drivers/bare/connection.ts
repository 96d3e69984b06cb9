import { connect } from "node:net"
import { commandFrame, connectFrame, type Fields, Type } from "./commands.js"
import { Input } from "./input.js"
import { Output } from "./output.js"

/** The fields of an answer that are bytes or text. */
type Answer = Record<number, Uint8Array>

/** The socket to a broker that has all partitions. One question is open at a time, and any error ends the process. */
export class Connection {
  readonly input = new Input()
  readonly output: Output
  /** Gets each message and each receipt, with the input on the first field of its command. */
  onDelivery = (_commandEnd: number, _end: number): void => {}
  afterRead = (): void => {}
  private onAnswer = (_answer: Answer): void => {}

  private constructor({ hostname, port }: URL) {
    const callback = (size: number) => {
      this.input.add(size, this.onFrame)
      this.afterRead()
      return true
    }
    const onread = { buffer: this.input.free, callback }
    const socket = connect({ host: hostname, port: Number(port), noDelay: true, onread })
    socket.on("close", () => {
      throw new Error("the broker has closed the connection")
    })
    this.output = new Output((bytes) => socket.write(bytes))
  }

  static async open(url: string, topics: ReadonlyArray<string>): Promise<Connection> {
    const connection = new Connection(new URL(url))
    await connection.answerTo(connectFrame)
    for (const [id, topic] of topics.entries()) await connection.ask(Type.lookup, { 1: topic, 2: id })
    return connection
  }

  tell(type: number, fields: Fields): void {
    this.write(commandFrame(type, fields))
  }

  ask(type: number, fields: Fields): Promise<Answer> {
    return this.answerTo(commandFrame(type, fields))
  }

  private answerTo(frame: Uint8Array): Promise<Answer> {
    this.write(frame)
    return new Promise((resolve) => this.onAnswer = resolve)
  }

  private write(frame: Uint8Array): void {
    this.output.reserve(frame.length)
    this.output.raw(frame)
  }

  private readonly onFrame = (type: number, commandEnd: number, end: number): void => {
    const { input } = this
    if (type === Type.message || type === Type.receipt) return this.onDelivery(commandEnd, end)
    if (type === Type.ping) return this.tell(Type.pong, {})
    if (type === Type.error || type === Type.sendError) {
      throw new Error(input.bytes.toString("latin1", input.at, commandEnd))
    }
    const answer: Answer = {}
    while (input.at < commandEnd) {
      const [tag, length] = [input.varint(), input.varint()]
      if ((tag & 7) === 2) answer[tag >> 3] = input.view(input.at, input.at += length)
    }
    this.onAnswer(answer)
  }
}
