import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { expect, test } from 'vitest'
import { startCaskade } from '../testing/caskade-process.js'
import { testCertificates } from '../testing/test-certificates.js'

test('a node shows a new certificate after SIGHUP', async () => {
  const { directory, ca, files, issue, install } = await testCertificates()
  const ports = ['resp-tls', 'http-tls', 'peer'].map((name) => `--${name}-port=0`)
  const flags = ['--tls-cert-file', files.certFile, '--tls-key-file', files.keyFile, '--no-plain-ports', ...ports]
  const { child } = startCaskade(['server', '--data-dir', join(directory, 'data'), ...flags])
  const port = Number(/Redis +127\.0\.0\.1:(\d+) +with TLS/.exec(String(await once(child.stdout!, 'data')))![1])
  const shown = async () => {
    const socket = connect({ host: '127.0.0.1', port, ca })
    await once(socket, 'secureConnect')
    const { serialNumber } = socket.getPeerX509Certificate()!
    socket.destroy()
    return serialNumber
  }
  const renewed = await issue(['127.0.0.1'])
  install(renewed)
  child.kill('SIGHUP')
  // The timeout is shorter than the node's periodic certificate reload, once a minute, so only SIGHUP can make the test
  // pass.
  await expect.poll(shown, { timeout: 40_000 }).toBe(new X509Certificate(renewed.cert).serialNumber)
})
