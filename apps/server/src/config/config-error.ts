/**
 * An invalid or unsafe configuration: in the options of `startNode`, or in flags, environment variables or the config
 * file. The command line prints the message and exits with code 2.
 */
export class ConfigError extends Error {
  override readonly name = 'ConfigError'
}
