import { CaskadeError } from './errors.js'

export const closedError = (): CaskadeError => new CaskadeError('CASKADE_CLOSED', 'this store is closed: open it again')
