import { expect, test } from 'vitest'
import { clientOf } from '../../testing/api-client.js'
import { testNode } from '../../testing/test-node.js'

type Case = [request: string, body: string | undefined, message: string]

async function expectMessages(cases: readonly Case[]): Promise<void> {
  const { ask } = clientOf((await testNode()).node)
  for (const [request, body, message] of cases) {
    const [method, path] = request.split(' ')
    const response = await ask(method!, `/api/v1/${path}`, body)
    expect.soft([response.status, response.body.error.message], `${request} ${body}`).toEqual([400, message])
  }
}

test('an error for a value of the wrong type names its member', () =>
  expectMessages([
    ['PUT kv/a', '{"value": 1, "ttlSeconds": "60"}', '"ttlSeconds" must be a number, got a string (byte 27)'],
    ['PUT kv/a', '{"value": 1, "expiresAt": null}', '"expiresAt" must be a number, got null (byte 26)'],
    ['PUT kv/a', '{"value": 1, "encoding": true}', '"encoding" must be a string, got a boolean (byte 25)'],
    ['PUT kv/a', '{"condition": {"ifVersion": "1"}}', '"ifVersion" must be a number, got a string (byte 28)'],
    [
      'PUT kv/a',
      '{"condition": 1}',
      '"condition" must be "ifExists", "ifNotExists" or {"ifVersion": n}, got a number (byte 14)',
    ],
    ['PUT kv/a', '"hello"', 'the body must be an object such as {"value": …}, got a string (byte 0)'],
    ['DELETE kv/a', '{"context": 1}', '"context" must be a string, got a number (byte 12)'],
    ['POST kv/batch', '{"keys": "a"}', '"keys" must be an array, got a string (byte 9)'],
    ['POST kv/batch', '["a"]', 'the body must be an object, got an array (byte 0)'],
    ['POST transactions', '{"token": 1}', '"token" must be a string, got a number (byte 10)'],
    ['PUT history', '{"keepMs": 5}', `"keepMs" must be a whole number from 1000 to ${2 ** 53 - 1}, got 5`],
    ['PUT buckets/a', '{"kind": "weak"}', '"kind" must be "strong" or "multi-master", got "weak"'],
    ['PUT indexes/a', '{"paths": "a"}', '"paths" must be an array of at most 100 items, got a string'],
    ['PUT indexes/a', '{"paths": [1]}', 'each item of "paths" must be a string, got a number'],
    ['PUT indexes/a', '{}', 'the body must have "paths"'],
  ]))

test('an error for an unknown name suggests a similar one, or lists the known ones', () =>
  expectMessages([
    ['PUT kv/a', '{"value": 1, "ttlSecond": 1}', 'unknown member "ttlSecond". Did you mean "ttlSeconds"?'],
    ['PUT indexes/a', '{"pahts": ["a"]}', 'unknown member "pahts". Did you mean "paths"?'],
    ['POST kv/batch', '{"everything": 1}', 'unknown member "everything": the body accepts keys'],
    ['GET kv?prefx=a', undefined, 'unknown query parameter "prefx". Did you mean "prefix"?'],
    ['GET users?all=true', undefined, 'unknown query parameter "all": this path accepts none'],
  ]))

test('an error in the body of a user does not show the password', () =>
  expectMessages([
    ['PUT users/a', '{"rules": "", "password": 123456}', '"password" must be a string, got a number'],
    [
      'PUT users/a',
      '{"rules": "", "password": "hunter2"]',
      'the body is not valid JSON: expected "," or "}", found "]" at byte 35',
    ],
    [
      'PUT users/a',
      `{"rules": "", "password": 'hunter2'}`,
      `the body is not valid JSON: expected a value, found "'" at byte 26`,
    ],
  ]))
