// What the server needs of the cluster. This entry promises nothing: any release may change it.

export { handBackProtocol } from './port/protocol.js'
