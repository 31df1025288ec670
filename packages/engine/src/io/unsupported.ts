import { constants } from 'node:os'

/** Error codes for an unsupported operation, which vary by operating system and driver. */
const unsupportedCodes: readonly string[] = ['EOPNOTSUPP', 'ENOTSUP', 'ENOSYS', 'ENOTTY', 'EINVAL']

/** Whether a call with valid arguments failed because the file system does not support the operation. */
export function isUnsupported(error: unknown): boolean {
  const { code = '', errno } = error as NodeJS.ErrnoException
  // Also check the number: Node has no code string for EOPNOTSUPP where it differs from ENOTSUP, as on macOS.
  return unsupportedCodes.includes(code) || errno === -constants.errno.EOPNOTSUPP
}
