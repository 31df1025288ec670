import { decodeReplies } from '../../../keyspace/forwarded-command-format.js'
import type { RequestError } from '../../../keyspace/request-error.js'
import type { Deadline } from '../../request/request-timeouts.js'
import { OrderedRun } from '../ordered-run.js'
import { type ConditionalResult, type ConditionalWrite, encodePipeline } from './conditional-write-format.js'

/** A Redis command, script or EXEC on one multi-master key. Exactly one callback is called, once. */
export interface ConditionalRequest extends Pick<ConditionalWrite, 'command' | 'modifies' | 'isHeadOnly' | 'w'> {
  /** Whether it only reads, and so needs no leader. */
  readonly isReadOnly?: boolean
  /** Whether its condition or its reply has a version, so that it must not share a write. */
  readonly usesVersions?: boolean
  readonly replied: (result: ConditionalResult) => void
  readonly failed: (error: unknown) => void
}

/** Runs commands on one key: `ConditionalWrites` or `ReadOnlyCommands`. */
export interface CommandRunner {
  run(write: ConditionalWrite, deadlineMs: number): Promise<ConditionalResult>
}

/** A request, and where it runs. */
export interface RoutedRequest {
  readonly runner: CommandRunner
  readonly key: Uint8Array
  readonly request: ConditionalRequest
}

/** A run that can be sent together with those before it, if it has `routed`. */
type PipelinedRun = OrderedRun & { readonly routed?: RoutedRequest | undefined }

/** Limit on the commands behind the first that are sent with it. Those that do not fit into one batch are sent again. */
const pipelineBytesMax = 256 << 10

/** Returns `first`, and the runs that wait for it and can be sent with it. */
function pipelineFrom(first: OrderedRun, { runner, key, request }: RoutedRequest): [OrderedRun, ConditionalRequest][] {
  const pipeline: [OrderedRun, ConditionalRequest][] = [[first, request]]
  let bytes = 0
  for (let run: PipelinedRun | undefined = first.next; run !== undefined; run = run.next) {
    const { routed } = run
    if (routed?.runner !== runner || routed.request.usesVersions || Buffer.compare(routed.key, key) !== 0) break
    bytes += routed.request.command.length
    if (bytes > pipelineBytesMax) break
    pipeline.push([run, routed.request])
  }
  return pipeline
}

/**
 * Sends the request of `first` in one pipeline with its connection's next commands on the key, and then starts the first
 * command that has not run. If only `first` has failed, it calls `onError` instead, which must start the next one.
 */
export async function sendRequest(
  first: OrderedRun,
  routed: RoutedRequest,
  deadlineMs: number,
  onError: (error: unknown) => void,
): Promise<void> {
  const { runner, key, request } = routed
  // The connection is still submitting the commands that have arrived with this one.
  await undefined
  const isAlone = request.usesVersions === true
  const pipeline = isAlone ? [] : pipelineFrom(first, routed)
  const { command, modifies } = isAlone ? request : encodePipeline(pipeline.map(([, each]) => each))
  const isHeadOnly = request.isHeadOnly && pipeline.every(([, each]) => each.isHeadOnly)
  let result: ConditionalResult
  try {
    result = await runner.run({ key, command, modifies, isHeadOnly, w: request.w }, deadlineMs)
  } catch (error) {
    const { code } = error as RequestError
    // Nothing has run, and the other commands may have another outcome.
    if (pipeline.length <= 1 || code === 'CASKADE_UNAVAILABLE' || code === 'CASKADE_BAD_REQUEST') return onError(error)
    for (const [, each] of pipeline) each.failed(error)
    return pipeline.at(-1)![0].startNext()
  }
  if (isAlone) {
    request.replied(result)
    return first.startNext()
  }
  const replies = decodeReplies(result.reply)!
  for (const [i, reply] of replies.entries()) pipeline[i]![1].replied({ reply, written: undefined })
  pipeline[replies.length - 1]![0].startNext()
}

/** Executes a `ConditionalRequest`, in order with the other commands of its connection. */
export class ConditionalRun extends OrderedRun {
  readonly routed: RoutedRequest

  constructor(routed: RoutedRequest, deadline: Deadline) {
    super(routed.key, deadline)
    this.routed = routed
  }

  start(): void {
    void sendRequest(this, this.routed, this.deadlineMs, (error) => {
      this.routed.request.failed(error)
      this.startNext()
    })
  }
}
