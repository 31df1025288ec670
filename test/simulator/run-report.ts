import { describeOperation, type Operation } from '@caskade/cluster/internal/checking'
import type { Plan } from './plans/plan.js'
import type { RunResult } from './simulation-run.js'

export function describePlan({ seed, nodes, features, operations, faults, healAtMs, latencyMs }: Plan): string[] {
  return [
    `seed ${seed}: ${nodes} nodes, latency ${latencyMs.join('-')} ms, faults until ${healAtMs} ms`,
    `features: ${features.join(', ')}`,
    `${operations.length} operations, ${faults.length} faults`,
  ]
}

/** Describes a run in order of time: the faults as planned, and the operations as the clients observed them. */
export function describeHistory({ plan, history, violations }: RunResult): string[] {
  const involved = new Set(violations.flatMap(({ operations }) => operations))
  const line = (operation: Operation) =>
    `${involved.has(operation.id) ? ' => ' : '    '}${describeOperation(operation)}`
  const moments = [
    ...plan.faults.map(({ kind, atMs, durationMs, details }) => ({
      atMs,
      text: `  ! ${atMs.toFixed(1)}-${atMs + durationMs} ${kind} ${JSON.stringify(details)}`,
    })),
    ...history.operations.map((operation) => ({ atMs: operation.beganAtMs, text: line(operation) })),
  ].sort((a, b) => a.atMs - b.atMs)
  const after = [...history.probes, ...history.finalReads].filter(({ id }) => involved.has(id))
  return [
    ...moments.map(({ text }) => text),
    `  ! ${plan.healAtMs} every fault has ended`,
    ...after.map(line),
    ...violations.map(({ checker, message }) => `violation of ${checker}: ${message}`),
  ]
}
