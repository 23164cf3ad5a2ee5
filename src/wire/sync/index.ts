/** Meeting other stores over HTTP and WebSocket; all of it runs in browsers. */

export { cleanToken } from './bearer-token.ts'
export { type LiveOptions, type LivePorts, type LiveStatus, stayInTouch } from './live-sync.ts'
export { type MeetingOptions, meetOnce } from './one-sync.ts'
export { checkPeer, withoutCredentials } from './peer-address.ts'
