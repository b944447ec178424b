/* The notice for a task that `kapacitor apply` or the load directory has defined. */
import { Warning } from '../findings'
import { path } from '../route'
import { useAnswer } from '../server'
import type { Responses } from '../types'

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
