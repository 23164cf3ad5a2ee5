export { BodyReader } from './body.ts'
export * from './client-messages.ts'
export { FrameReader } from './frames.ts'
export {
  isLoopback,
  listenForClients,
  PgServer,
  type PgServerOptions,
  type PgServerStats,
  type SharedPort,
  socketPath,
} from './pg-server.ts'
export * from './protocol.ts'
