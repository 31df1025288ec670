import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { temporaryDirectory } from '../testing/test-node.js'
import { checkClusterSecret, clusterSecretFrom, peerSecretOf, requiresClusterSecret } from './cluster-secret.js'
import { loadConfig } from './load-config.js'

const [first, second] = ['a'.repeat(32), 'b'.repeat(32)]

async function read(text: string, flags = {}) {
  const path = join(await temporaryDirectory(), 'secret')
  writeFileSync(path, text)
  return clusterSecretFrom(await loadConfig({ 'cluster-secret-file': path, ...flags }, {}))
}

test('the file has one secret or two', async () => {
  expect((await read(`${first}\r\n\r\n ${second} \r\n`))?.secrets).toEqual([first, second])
  await expect(read('\n')).rejects.toThrow('has 0 secrets')
  await expect(read(`${first}\n${second}\n${first}`)).rejects.toThrow('has 3 secrets')
  await expect(read(`${first}\nshort`)).rejects.toThrow('at least 32 characters')
})

test('TLS between nodes needs a secret that is not the password', async () => {
  await expect(clusterSecretFrom(await loadConfig({ 'peer-tls': 'required' }, {}))).rejects.toThrow('needs')
  const clusterSecret = await read(`${first}\n${second}`)
  expect(() => checkClusterSecret({ password: second, clusterSecret })).toThrow('must differ from the client password')
})

test.each([
  [undefined, [`TLS ${first}`], true],
  ['off', [first], true],
  ['optional', [`TLS ${first}`, 'password', first], false],
])('with --peer-tls %s a node accepts %j', async (mode, accepted, keepsClientsOut) => {
  const config = { password: 'password', clusterSecret: await read(first, { 'peer-tls': mode }) }
  const credentials = accepted.map((text) => ({ secret: text.replace('TLS ', ''), isTls: text.startsWith('TLS ') }))
  expect(peerSecretOf(config)).toEqual(credentials)
  expect(requiresClusterSecret(config)).toBe(keepsClientsOut)
})
