import type { EtcdOptions } from '@caskade/cluster/internal'
import { ConfigError } from './config-error.js'
import { passwordFrom } from './load-config.js'
import { readPem } from './pem-files.js'
import { renewedCredentials } from './renewed-files.js'
import type { Config } from './resolve-config.js'

const prefixBytesMax = 200

/** Builds the etcd options from the `etcd` and `etcd-*` settings. Returns `undefined` if etcd is not configured. */
export async function etcdFrom(config: Config): Promise<EtcdOptions | undefined> {
  if (!config.has('etcd')) {
    // Reject stray `etcd-*` settings, because a cluster that is bootstrapped without etcd cannot switch to it later.
    for (const [name, { from }] of config.resolved)
      if (name.startsWith('etcd-') && from !== undefined)
        throw new ConfigError(`--${name} needs --etcd with the URLs of etcd`)
    return undefined
  }
  const [user, password] = [config.optionalText('etcd-user'), await passwordFrom(config, 'etcd-password')]
  if ((user === undefined) !== (password === undefined))
    throw new ConfigError('--etcd-user and --etcd-password-file must be given together')
  if (config.has('etcd-cert') !== config.has('etcd-key'))
    throw new ConfigError('--etcd-cert and --etcd-key must be given together')
  const prefix = config.text('etcd-prefix').replace(/\/$/, '')
  if (Buffer.byteLength(prefix) > prefixBytesMax)
    throw new ConfigError(`--etcd-prefix must have at most ${prefixBytesMax} bytes`)
  const hasCertificates = config.has('etcd-cacert') || config.has('etcd-cert')
  const urls = config.text('etcd').split(',')
  const credentials = renewedCredentials({ password, tls: undefined }, config, 'etcd-password', {})
  return {
    endpoints: urls.map((text) => endpointFrom(text.trim(), hasCertificates)),
    prefix,
    user,
    password,
    caFile: config.optionalText('etcd-cacert'),
    certFile: config.optionalText('etcd-cert'),
    keyFile: config.optionalText('etcd-key'),
    ...(hasCertificates && { readPem: (path: string) => readPem(path, 'a file for etcd') }),
    ...(config.has('etcd-password-file') && { renewedPassword: () => credentials().password }),
  }
}

/** Normalises an etcd endpoint into a URL. As with etcdctl, the scheme is optional. */
function endpointFrom(text: string, hasCertificates: boolean): string {
  if (text.includes('@')) throw new ConfigError('--etcd must not have a user or password in a URL: use --etcd-user')
  const parts = /^(?:(https?):\/\/)?([\w.-]+|\[[\da-f:.]+\])(?::(\d+))?\/?$/.exec(text) ?? []
  const [, scheme = hasCertificates ? 'https' : 'http', host = '', port = '2379'] = parts
  const endpoint = `${scheme}://${host}:${port}`
  if (!URL.canParse(endpoint)) throw new ConfigError(`--etcd must be URLs such as https://10.0.0.1:2379, got "${text}"`)
  if (hasCertificates && scheme === 'http')
    throw new ConfigError(`--etcd must begin with https:// if certificates are given, got ${text}`)
  return endpoint
}
