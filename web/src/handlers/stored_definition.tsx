/* Keeps edits of definitions from being lost: to somebody else's change, or to the next `kapacitor apply`. */

import { useRef } from 'preact/hooks'
import { ApiError, request } from '../api/client'
import type { Responses } from '../api/types'
import { useResponse } from '../api/use_response'
import { useFetchOnce } from '../components/form'
import { Warning } from '../components/validation'
import { buildPath } from '../lib/router'

const NOUNS = { handlers: 'handler', heartbeats: 'heartbeat', people: 'person', schedules: 'schedule' }
type Folder = keyof typeof NOUNS
type DefinitionVersion = Responses['showDefinitionVersion']

/* The version of a definition that does not exist. */
export const NO_VERSION = 'none'

/* The ID of a handler is "TOPIC/ID". */
const getVersionPath = (folder: Folder, id: string): string => buildPath('definitions', 'versions', folder, ...id.split('/'))

export const fetchVersion = async (folder: Folder, id: string): Promise<string | undefined> =>
  (await request<DefinitionVersion>('GET', getVersionPath(folder, id))).version

const createConflictError = (id: string): ApiError =>
  new ApiError(409, `Somebody else has changed ${id} meanwhile, so nothing is saved. Open it again to see their change.`)

/* Sends a change of the definition `id` that takes effect only if that still has this version. */
export const requestIfVersion = (id: string, version: string | undefined, method: string, path: string, body?: unknown): Promise<unknown> =>
  request(method, version ? `${path}?if-version=${version}` : path, body).catch((error: ApiError) => {
    throw error.status === 409 ? createConflictError(id) : error
  })

/* Fetches a definition for a form, from `path`. An empty `id` fetches nothing. The version is fetched first, so that a change between the
 * two requests counts as a conflict. */
export function useStoredDefinition<T>(folder: Folder, id: string, path: string) {
  const opened = useFetchOnce<DefinitionVersion>(id && getVersionPath(folder, id))
  const stored = useFetchOnce<T>(opened.value ? path : '')
  const savedVersion = useRef<string | undefined>(undefined) // A form may stay open after it has saved.
  const getVersion = () => savedVersion.current ?? opened.value?.version
  return {
    value: stored.value,
    error: opened.error ?? stored.error,
    /* Throws after a conflict. Call it before changes of other things that belong to this one. */
    assertUnchanged: async () => {
      if (getVersion() && getVersion() !== (await fetchVersion(folder, id))) throw createConflictError(id)
    },
    change: async (method: string, changePath: string, body?: unknown) => {
      await requestIfVersion(id, getVersion(), method, changePath, body)
      if (id) savedVersion.current = await fetchVersion(folder, id).catch(getVersion)
    }
  }
}

export const FileWarning = ({ noun, file }: { noun: string; file: string | undefined }) =>
  file ? (
    <Warning>
      <span>
        This {noun} comes from the file <b>{file}</b>. The next apply or reload may undo changes made here: change the file, too.
      </span>
    </Warning>
  ) : null

/* Warns if `kapacitor apply` or the load directory has defined the definition. An empty `id` shows nothing. */
export function SourceNotice({ folder, id }: { folder: Folder; id: string }) {
  return <FileWarning noun={NOUNS[folder]} file={useResponse<DefinitionVersion>(id && getVersionPath(folder, id)).value?.file} />
}
