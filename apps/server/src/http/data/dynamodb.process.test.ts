import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { freePort } from '@caskade/loadgen/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { clientOf } from '../../testing/api-client.js'
import { deployments } from '../../testing/test-node.js'

describe('the same as DynamoDB', () => {
  let moto: ChildProcess | undefined
  let url = ''
  /** Calls TransactWriteItems or TransactGetItems on moto, which does not support idempotency tokens. */
  const dynamo = async (target: string, body: unknown) => {
    const headers = {
      'x-amz-target': `DynamoDB_20120810.${target}`,
      'content-type': 'application/x-amz-json-1.0',
      authorization:
        'AWS4-HMAC-SHA256 Credential=a/20260101/us-east-1/dynamodb/aws4_request, SignedHeaders=host, Signature=a',
    }
    const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) })
    // biome-ignore lint/suspicious/noExplicitAny: answers are looked at member by member
    return { status: response.status, body: (await response.json()) as any }
  }
  beforeAll(async () => {
    try {
      execFileSync('moto_server', ['--help'], { stdio: 'ignore' })
    } catch {
      return
    }
    const port = await freePort()
    url = `http://127.0.0.1:${port}/`
    moto = spawn('moto_server', ['-H', '127.0.0.1', '-p', String(port)], { stdio: 'ignore' })
    const table = {
      TableName: 't',
      KeySchema: [{ AttributeName: 'k', KeyType: 'HASH' }],
      AttributeDefinitions: [{ AttributeName: 'k', AttributeType: 'S' }],
      BillingMode: 'PAY_PER_REQUEST',
    }
    while (!(await dynamo('CreateTable', table).catch(() => undefined))) await delay(100)
  })
  afterAll(async () => {
    if (moto === undefined) return
    moto.kill()
    if (moto.exitCode === null && moto.signalCode === null) await once(moto, 'exit')
  })

  const expressions = { ifExists: 'attribute_exists(k)', ifNotExists: 'attribute_not_exists(k)' }
  const names = { put: 'Put', delete: 'Delete', check: 'ConditionCheck', get: 'Get' } as const
  interface Operation {
    type: keyof typeof names
    key: string
    value?: string
    condition?: keyof typeof expressions
  }
  const itemOf = ({ type, key, value, condition }: Operation) => ({
    [names[type]]: {
      TableName: 't',
      ...(type === 'put' ? { Item: { k: { S: key }, v: { S: value } } } : { Key: { k: { S: key } } }),
      ...(condition && { ConditionExpression: expressions[condition] }),
    },
  })

  describe.each(deployments)('$where', ({ testNode }) => {
    test('which conditions fail, and what is written', async (context) => {
      if (moto === undefined) return context.skip('moto is not installed here')
      const client = clientOf((await testNode()).node)
      const all = ['a', 'b', 'c', 'd', 'e']
      await dynamo('TransactWriteItems', { TransactItems: all.map((key) => itemOf({ type: 'delete', key })) })
      let seed = 1
      const random = (count: number) => {
        seed = (seed * 48_271) % 2_147_483_647
        return seed % count
      }
      const seen = new Set<string>()
      for (let round = 0; round < 60; round++) {
        const operations = Array.from({ length: 1 + random(3) }, (): Operation => {
          const type = (['put', 'delete', 'check'] as const)[random(3)]!
          const condition = ([undefined, 'ifExists', 'ifNotExists'] as const)[
            type === 'check' ? 1 + random(2) : random(3)
          ]
          return {
            type,
            key: all[random(all.length)]!,
            ...(type === 'put' && { value: `${round}` }),
            ...(condition && { condition }),
          }
        })
        const theirs = await dynamo('TransactWriteItems', { TransactItems: operations.map(itemOf) })
        const ours = await client.transact(operations)
        const reasons: { Code: string }[] | undefined = theirs.body.CancellationReasons
        const failed = reasons?.flatMap(({ Code }, operation) => (Code === 'ConditionalCheckFailed' ? [operation] : []))
        expect(ours.body.failed?.map(({ operation }: { operation: number }) => operation)).toEqual(failed)
        expect(ours.status).toBe(theirs.status === 200 ? 200 : failed === undefined ? 400 : 412)
        seen.add(`${ours.status} ${failed?.length}`)
        const gets = all.map((key): Operation => ({ type: 'get', key }))
        const { Responses } = (await dynamo('TransactGetItems', { TransactItems: gets.map(itemOf) })).body
        const values = Responses.map(({ Item }: { Item?: { v: { S: string } } }) => Item?.v.S)
        const { items } = (await client.transact(gets)).body
        expect(items.map(({ value }: { value?: unknown }) => value)).toEqual(values)
      }
      // Check that every outcome occurred: success, a duplicate key, and one or several failed conditions.
      expect([...seen]).toEqual(expect.arrayContaining(['200 undefined', '400 undefined', '412 1', '412 2']))
    })
  })
})
