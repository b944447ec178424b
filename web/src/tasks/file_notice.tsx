/* The notice for a task that `kapacitor apply` or the load directory has defined. */

import { useAnswer } from '../api/client'
import type { Responses } from '../api/types'
import { Warning } from '../components/validation'
import { path } from '../lib/router'

export function FileNotice({ id }: { id: string }) {
  const file = useAnswer<Responses['listVersions']>(id && `${path('tasks', id)}/versions`).value?.file
  return file ? (
    <Warning>
      <span>
        This task comes from the file <b>{file}</b>. The next apply or reload undoes changes made here: change the file, too.
      </span>
    </Warning>
  ) : null
}
