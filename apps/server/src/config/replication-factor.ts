import { defaultSettings, replicationFactorRefusal } from '@caskade/cluster/internal'
import { ConfigError } from './config-error.js'

/** Returns the given replication factor or the default. Throws a `ConfigError` if the factor is not supported. */
export function replicationFactorOf(replicas: number = defaultSettings.replicas): number {
  const refusal = replicationFactorRefusal(replicas)
  if (refusal !== undefined) throw new ConfigError(refusal)
  return replicas
}
