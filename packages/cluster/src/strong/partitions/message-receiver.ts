import { OwnedMemory, ownedCopy } from '@caskade/engine'
import type { ConfigStep } from '../../coordination/partition-config-changes.js'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { ByteReader } from '../../wire/byte-reader.js'
import { readConfigStep, strongType } from '../commands/command-format.js'
import type { CommandRouter } from '../commands/command-router.js'
import { readStrong } from '../journal/strong-format.js'
import type { StrongMessage } from '../journal/strong-message.js'
import { type AttemptKeepalive, readKeepalive } from '../journal/transaction-format.js'
import { type PageRequest, type PageResponse, readPageRequest, readPageResponse } from '../listing/page-format.js'

/**
 * Shared buffers for copies of replication messages. Entries are needed only until they are applied, which is soon, so
 * many messages can share one buffer.
 */
const entryMemory = new OwnedMemory(120 << 10)
/**
 * Message types that are copied on arrival, because the command replies and range scan data in them outlive the network
 * frame. One copy of the message serves all its parts.
 */
const copiedTypes: ReadonlySet<number> = new Set([
  strongType.commandResponses,
  strongType.pageRequest,
  strongType.pageResponse,
])

/** The router decodes commands and their responses in place, without allocating an object for each. */
type CommandHandlers = Pick<CommandRouter, 'onCommands' | 'onResponses'>

/**
 * Handlers for all messages except commands and their responses, named as in `MessageSender`. The bytes passed to
 * `nodeRequest` and `nodeResponse` are valid only during the call.
 */
export interface MessageHandlers {
  replication(from: MemberNumber, messages: StrongMessage[], now: Now): void
  pageRequest(from: MemberNumber, request: PageRequest, now: Now): void
  pageResponse(response: PageResponse): void
  pagePending(id: number): void
  keepalive(attempt: AttemptKeepalive, now: Now): void
  configSteps(steps: readonly ConfigStep[], now: Now): void
  nodeRequest(from: MemberNumber, id: number, request: Uint8Array): void
  nodeResponse(id: number, response: Uint8Array): void
}

/**
 * Decodes and dispatches the messages that `StrongPartitions` receives. Messages whose bytes are needed after the call
 * are copied first.
 */
export class MessageReceiver {
  readonly #router: CommandHandlers
  readonly #handlers: MessageHandlers
  readonly #reader = new ByteReader()

  constructor(router: CommandHandlers, handlers: MessageHandlers) {
    this.#router = router
    this.#handlers = handlers
  }

  receive(from: MemberNumber, type: number, body: Uint8Array, now: Now): void {
    const reader = this.#reader
    const handlers = this.#handlers
    if (type === strongType.partitions) reader.reset(entryMemory.copy(body, 0, body.length))
    else reader.reset(copiedTypes.has(type) ? ownedCopy(body, 0, body.length) : body)
    if (type === strongType.commands) this.#router.onCommands(from, reader, now)
    else if (type === strongType.commandResponses) this.#router.onResponses(from, reader, now)
    else if (type === strongType.pageRequest) handlers.pageRequest(from, readPageRequest(reader), now)
    else if (type === strongType.pageResponse) handlers.pageResponse(readPageResponse(reader))
    else if (type === strongType.pagePending) handlers.pagePending(reader.varint())
    else if (type === strongType.keepalive) handlers.keepalive(readKeepalive(reader), now)
    else if (type === strongType.nodeRequest)
      handlers.nodeRequest(from, reader.varint(), reader.bytes(reader.remaining))
    else if (type === strongType.nodeResponse) handlers.nodeResponse(reader.varint(), reader.bytes(reader.remaining))
    else if (type === strongType.configSteps) {
      const steps: ConfigStep[] = []
      while (reader.remaining > 0) steps.push(readConfigStep(reader))
      handlers.configSteps(steps, now)
    } else {
      const messages: StrongMessage[] = []
      while (reader.remaining > 0) messages.push(readStrong(reader))
      handlers.replication(from, messages, now)
    }
  }
}
