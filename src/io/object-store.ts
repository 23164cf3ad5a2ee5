/**
 * An object store: a flat namespace of byte strings that are written whole. Backups and cold storage use it.
 *
 * A location is an absolute directory path or `s3://bucket/prefix`. For a second namespace, use a longer location.
 */
import { DbError } from '../base/index.ts'

export interface ObjectPage {
  /** Ascending. */
  readonly names: readonly string[]
  /** Pass it as `after` to read the next page. Undefined on the last page. */
  readonly next: string | undefined
}

/**
 * Names match `[A-Za-z0-9][A-Za-z0-9._-]*`. A write is atomic, and is durable and visible to all readers when it resolves.
 * A write that throws may still have taken effect. connection_failure is transient; other errors need an operator.
 */
export interface ObjectStore {
  /** The location without credentials, for messages and views. */
  readonly location: string
  put(name: string, bytes: Uint8Array): Promise<void>
  /** Returns false, and changes nothing, if the name holds other bytes. Repeating a successful call returns true. */
  putIfAbsent(name: string, bytes: Uint8Array): Promise<boolean>
  /** Returns undefined for a missing object. */
  get(name: string): Promise<Uint8Array | undefined>
  /** Returns fewer than `length` bytes only at the end of the object. */
  getRange(name: string, offset: number, length: number): Promise<Uint8Array | undefined>
  /** Lists up to `limit` names that start with `prefix` and sort after `after`. By default the store chooses the page size. */
  list(prefix: string, after?: string, limit?: number): Promise<ObjectPage>
  /** Deleting a missing object succeeds. */
  delete(name: string): Promise<void>
}

export const defaultPageSize = 1_000

export const isObjectName = (name: string): boolean => /^[A-Za-z0-9][A-Za-z0-9._-]{0,199}$/.test(name)

export function checkObjectName(name: string): string {
  if (!isObjectName(name)) throw new DbError('invalid_name', `invalid object name "${name}"`)
  return name
}

/** Removes the user information and the parameters, which may hold credentials. */
export function redactLocation(location: string): string {
  if (isDirectoryLocation(location)) return location
  return redactCredentials(location.replace(/[?#].*$/s, '').replace(/\/\/.*@/s, '//'))
}

/** Returns false for a URL, including a mistyped one, whose credentials must not end up in a directory name. */
export function isDirectoryLocation(location: string): boolean {
  return !/:\/\/|^s3:/i.test(location) && redactCredentials(location) === location
}

/** Hides the credentials of any location in a text, such as an SQL statement. */
export function redactCredentials(text: string): string {
  return text.replace(/\b(access_key_id|secret_access_key|session_token)=[^&'"\s]+/g, '$1=redacted')
}

/** Yields the names of all pages. */
export async function* listObjects(store: ObjectStore, prefix: string, after?: string): AsyncGenerator<string> {
  for (let from = after; ;) {
    const page = await store.list(prefix, from)
    yield* page.names
    if (page.next === undefined) return
    from = page.next
  }
}

/** Selects a page from all names in ascending order. */
export function pageOf(sorted: readonly string[], prefix: string, after = '', limit = defaultPageSize): ObjectPage {
  const matches = sorted.filter((name) => name > after && name.startsWith(prefix) && isObjectName(name))
  return { names: matches.slice(0, limit), next: matches.length > limit ? matches[limit - 1] : undefined }
}

/** Whether the object holds exactly these bytes. */
export async function holdsBytes(store: ObjectStore, name: string, bytes: Uint8Array): Promise<boolean> {
  const stored = await store.get(name)
  return stored?.length === bytes.length && stored.every((byte, at) => byte === bytes[at])
}
