/** Selects the object store implementation for a location. */
import { DbError } from '../base/index.ts'
import { DirectoryObjectStore } from './directory-object-store.ts'
import { isDirectoryLocation, type ObjectStore, redactLocation } from './object-store.ts'
import type { Io } from './ports.ts'

/** Does no I/O. Throws invalid_parameter_value for a malformed location. */
export function openObjectStore(io: Io, location: string): ObjectStore {
  if (location.startsWith('s3://') && io.openS3 !== undefined) return io.openS3(location)
  if (isDirectoryLocation(location) && /^(\/|[A-Za-z]:\\)/.test(location)) return new DirectoryObjectStore(io, location)
  throw new DbError('invalid_parameter_value', `invalid location "${redactLocation(location)}"`, {
    hint: 'Use an absolute directory path or s3://bucket/prefix.',
  })
}
