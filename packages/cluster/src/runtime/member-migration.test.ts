import { expect, test } from 'vitest'
import { storedProtocol, storeTopology } from '../coordination/topology-exchange.js'
import { ModelReplicaStore } from '../testing/model-replica-store.js'
import { bucketOf, type Sketch, sketch } from '../testing/topology-sketch.js'
import type { Hello } from './handshake-format.js'
import { openMigrated } from './member-migration.js'

type Answer = Partial<Hello> | { refused: Partial<Hello> } | 'silent'
const history = { catalog: { revision: 1, value: { id: 'a', history: {} } } } as Sketch
const buckets = { buckets: [bucketOf(3, 2, 2)] }
const migration = ['ask', 'ask', 'state 7', 'open', 'all 11', 'sync']

/** Opens node 1 of three, and returns its steps, followed by the stored protocol and any owed reset. */
async function open(fields: Sketch, answers: Answer[] = [{}, {}], failing?: string) {
  const state = new ModelReplicaStore()
  const sketched = sketch({ nodes: 3, ...fields })
  const members = sketched.members.map((member) => ({ ...member, address: `host:${member.number}` }))
  storeTopology(state, { ...sketched, members })
  const steps: string[] = []
  const step = async (name: string) => {
    if (name === failing) throw new Error('the disk is full')
    steps.push(name)
  }
  const identify = async ({ port }: { port: number }) => {
    await step('ask')
    const answer = answers[port - 2]!
    if (answer === 'silent') throw new Error('it does not answer')
    const hello = { clusterId: 'own', lowest: 11, ...('refused' in answer ? answer.refused : answer) }
    if ('refused' in answer) throw Object.assign(new Error('refused'), { hello })
    return hello
  }
  await openMigrated({
    id: members[0]!.id,
    transport: { clusterId: 'own', identify },
    stores: {
      state,
      stateStore: { raiseFormat: (version: number) => step(`state ${version}`), sync: () => step('sync') },
    },
    formats: { raise: (protocol: number) => step(`all ${protocol}`) },
    openDisk: () => step('open'),
  } as never).catch(({ message }: Error) => steps.push(message))
  return [...steps, storedProtocol(state), ...(state.getMeta('owed-reset') === undefined ? [] : ['reset'])]
}

test.each<[Sketch, unknown[]]>([
  [{ protocol: 12 }, ['open', 12]],
  [{ protocol: 11 }, ['open', 11]],
  [{ protocol: 10, ...history, ...buckets }, [...migration, 11]],
  [{ protocol: 9, ...history, ...buckets }, [...migration, 11, 'reset']],
  [{ protocol: 9, ...history, buckets: [] }, [...migration, 11]],
  [{ protocol: 9, ...buckets }, [...migration, 11]],
])('a member with %j', async (fields, steps) => {
  expect(await open(fields)).toEqual(steps)
})

test.each<[Answer[], boolean]>([
  [['silent', 'silent'], true],
  [[{ lowest: 12 }, { refused: { clusterId: 'other', lowest: 5 } }], true],
  [[{}, { refused: { lowest: 10 } }], false],
  [['silent', { lowest: 10 }], false],
])('after the answers %j, it migrates: %s', async (answers, migrates) => {
  const refusal = expect.stringMatching(
    /^this cluster uses protocol 10, and node 3 runs an older release: finish the upgrade with 0.6.0/,
  )
  expect(await open({ protocol: 10 }, answers)).toEqual(migrates ? [...migration, 11] : ['ask', 'ask', refusal, 10])
})

test.each(['state 7', 'open', 'all 11'])(
  'a failure of the step "%s" refuses the start, and the next one migrates again',
  async (name) => {
    expect(await open({ protocol: 10 }, undefined, name)).toEqual([
      ...migration.slice(0, migration.indexOf(name)),
      'the disk is full',
      10,
    ])
  },
)
