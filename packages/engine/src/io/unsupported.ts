import { constants } from 'node:os'

/** Which of them a file system answers depends on the system and the driver. */
const unsupportedCodes: readonly string[] = ['EOPNOTSUPP', 'ENOTSUP', 'ENOSYS', 'ENOTTY', 'EINVAL']

/** Whether a call with valid arguments has failed because the file system lacks the operation. */
export function isUnsupported(error: unknown): boolean {
  const { code = '', errno } = error as NodeJS.ErrnoException
  // Node's errors have no name for EOPNOTSUPP where it differs from ENOTSUP, as on macOS.
  return unsupportedCodes.includes(code) || errno === -constants.errno.EOPNOTSUPP
}
