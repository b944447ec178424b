/* The notice for a task that `kapacitor apply` or the load directory has defined. */

import type { Responses } from '../api/types'
import { useResponse } from '../api/use_response'
import { Warning } from '../components/validation'
import { buildPath } from '../lib/router'

export function FileNotice({ id }: { id: string }) {
  const file = useResponse<Responses['listVersions']>(id && `${buildPath('tasks', id)}/versions`).value?.file
  return file ? (
    <Warning>
      <span>
        This task comes from the file <b>{file}</b>. The next apply or reload undoes changes made here: change the file, too.
      </span>
    </Warning>
  ) : null
}
