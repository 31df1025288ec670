import { type Cancel, every } from '@caskade/engine/internal'
import type { ClusterClock } from '../health/cluster-clock.js'
import type { Health } from '../health/health.js'
import { gates, protocolOf } from '../port/protocol.js'
import type { NodeRequests } from './node-requests.js'

/* Before the gate `health`, members read each other's clocks with a JSON question. The offset is then only reported. */

const question = Buffer.from('{"about":"clock"}')
const everyMs = 2000

/** `undefined`: the question is about something else. */
export const answerClockQuestion = (asked: Uint8Array, { machineMs }: ClusterClock): Uint8Array | undefined =>
  question.equals(asked) ? Buffer.from(String(machineMs)) : undefined

export function askClockQuestions(node: NodeRequests, health: () => Health | undefined): Cancel {
  const read = async (member: number) => {
    const { wallMs: ownMs, monotonicMs: startMs } = node.now
    const answer = await node.ask(member, question, everyMs)
    if (!answer?.length) return
    const [otherMs, nowMs] = [Number(Buffer.from(answer).toString()), node.runtime.nowMs()]
    health()?.clocks.note(member, { ownMs, otherMs, tookMs: nowMs - startMs, correctionMs: undefined }, nowMs)
  }
  return every(node.runtime, everyMs, async () => {
    if (protocolOf(node.topology ?? {}) < gates.health.protocol)
      await Promise.all((node.strong?.livingOthers ?? []).map(read))
  })
}
