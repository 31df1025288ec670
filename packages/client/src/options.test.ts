import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { Client } from './client.js'
import { ClusterMap } from './cluster-map.js'
import { checkCallOptions, checkClientOptions, parseUrl } from './options.js'

test('a URL has seeds, and perhaps a password', () => {
  expect(parseUrl('caskade://db')).toEqual({ seeds: ['db:7379'] })
  expect(parseUrl('caskade://default:a%2Fb@c@10.0.0.1:1,[::1],[::2]:2/')).toEqual({
    seeds: ['10.0.0.1:1', '[::1]:7379', '[::2]:2'],
    password: 'a/b@c',
  })
})

test('a URL may name a user', () => {
  expect(parseUrl('caskade://team%2Fada:a:b@db')).toEqual({ seeds: ['db:7379'], user: 'team/ada', password: 'a:b' })
})

test.each([':secret@', ':secret@a,', ':secret@a:70000', ':secret@a/1', ':secret@a?b', 'secret@a', ':secret%@a'])(
  'caskade://%s is refused without showing the password',
  (rest) => expect(() => parseUrl(`caskade://${rest}`)).toThrow(/^(?!.*secret).*URL/),
)

test('a request may not go on until the nodes have forgotten its token', async () => {
  await using client = new Client(new ClusterMap(['127.0.0.1:1'], {}), {})
  await expect(client.get('key', { timeoutMs: 1e6, signal: AbortSignal.abort() })).rejects.toThrow('timeoutMs')
})

test('wrong options are refused by name', () => {
  for (const wrong of [{ timeoutMs: 0 }, { timeoutMs: 1e6 }, { timeout: 1 }, { signal: {} }, { consistency: 'weak' }])
    expect(() => checkCallOptions(wrong as object)).toThrow(Object.keys(wrong)[0])
  for (const wrong of [{ poolSize: 0 }, { retryWrites: 'no' }, { password: 1 }, { pendingBytesMax: Number.NaN }])
    expect(() => checkClientOptions(wrong as object)).toThrow(Object.keys(wrong)[0])
})

test('the bytes of a PEM file may come from another realm', () => {
  const ca = runInNewContext('Uint8Array.from(pem)', { pem: Buffer.from('-----BEGIN CERTIFICATE-----') })
  expect(() => checkClientOptions({ tls: { ca } })).not.toThrow()
})
