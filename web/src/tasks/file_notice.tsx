/* The notice for a task that `kapacitor apply` or the load directory has defined. */

import type { Responses } from '../api/types'
import { useResponse } from '../api/use_response'
import { FileWarning } from '../handlers/stored_definition'
import { buildPath } from '../lib/router'

export function FileNotice({ id }: { id: string }) {
  const file = useResponse<Responses['listVersions']>(id && `${buildPath('tasks', id)}/versions`).value?.file
  return <FileWarning noun="task" file={file} />
}
