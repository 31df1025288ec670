import { SeededRandom } from '@caskade/engine/testing'

/** The zones and replication factors of a run. */
export interface Layout {
  /** The zone of each node, in the order of joining. Zone sizes differ by at most one, and `a` is a largest zone. */
  readonly zones: readonly string[]
  /** The replication factor at the start. */
  readonly replicas: number
  /** The run alternates between `replicas` and this factor. */
  readonly otherReplicas: number
}

/** The values from which a layout is drawn. `nodes` and `zones` are counts. */
export type LayoutChoices = Readonly<Record<'nodes' | 'zones' | 'replicas' | 'otherReplicas', readonly number[]>>

export function drawLayout(seed: number, choices: LayoutChoices): Layout {
  const random = new SeededRandom(seed).fork()
  const [nodes, zones, replicas] = [
    random.pick(choices.nodes),
    random.pick(choices.zones),
    random.pick(choices.replicas),
  ]
  return {
    zones: random.shuffled(Array.from({ length: nodes }, (_, i) => 'abcde'[i % zones]!)),
    replicas,
    otherReplicas: random.pick(choices.otherReplicas.filter((each) => each !== replicas)),
  }
}

export const lowestReplicas = ({ replicas, otherReplicas }: Layout): number => Math.min(replicas, otherReplicas)
