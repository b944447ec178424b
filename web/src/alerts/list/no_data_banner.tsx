/* Counts the open alerts whose data have stopped, and offers to end them. The server leaves that to a person, because a removed device
 * and a broken one look the same. */

import { askForAuthor } from '../../account/author'
import { request } from '../../api/client'
import { mayChange } from '../../api/session'
import type { AlertList, Schemas } from '../../api/types'
import { useAction } from '../../api/use_action'
import { useResponse } from '../../api/use_response'
import { ErrorBanner } from '../../components/banners'
import { Button } from '../../components/button'
import { confirmAction } from '../../components/prompt'
import { showMessage } from '../../components/toast'
import { pluralize } from '../../lib/format'
import { withQuery } from '../../lib/router'
import { listAlertsToEnd } from '../actions/end_buttons'

const NO_DATA_TERM = 'no-data=true'

/* `filter` and `level` are those of the list. The count and the button apply only to the alerts that pass them. */
export function NoDataBanner({ filter, level }: { filter: string; level: string }) {
  const isFilterApplied = filter.includes(NO_DATA_TERM)
  const selection = { filter: isFilterApplied ? filter : `${NO_DATA_TERM} ${filter}`.trim(), level, state: 'free,taken,silenced' }
  const total = useResponse<AlertList>(`/alerts/events?${new URLSearchParams({ ...selection, limit: '1' })}`, 'alerts', 30_000).value?.total
  const [runAction, error] = useAction()
  if (!total) return null
  const endAll = async () => {
    const author = await askForAuthor()
    const consequences = 'Handlers receive a recovery. Make sure that these things were removed, and are not broken.'
    if (!author) return
    const alerts = await listAlertsToEnd(selection)
    if (!(await confirmAction(`End ${pluralize(alerts.length, 'alert')} without data`, consequences))) return
    const ended = await request<Schemas['AlertCount']>('POST', '/alerts/end', { 'no-data': true, ...selection, alerts, ...author })
    showMessage(`You ended ${pluralize(ended.alerts, 'alert')}.`)
  }
  return (
    <>
      <div class="banner">
        <span class="grow">The data of {pluralize(total, 'open alert')} have stopped.</span>
        {!isFilterApplied && <a href={withQuery({ filter: selection.filter, state: 'silenced', fold: '' }, '/')}>Show only these</a>}
        {mayChange() && <Button label="End these alerts…" onClick={() => runAction(endAll)} />}
      </div>
      <ErrorBanner error={error} />
    </>
  )
}
