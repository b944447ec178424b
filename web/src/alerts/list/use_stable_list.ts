/* Holds back updates that would move the rows of the list while the user points or types, so that a click hits the intended alert. */

import { useEffect, useRef, useState } from 'preact/hooks'
import type { AlertList } from '../../api/types'
import type { ResponseState } from '../../api/use_response'
import { hasJustActed } from '../../components/toast'
import { getRowKey } from '../alert_urls'

const IDLE_MS = 3000

/* Returns the list to show, the number of new rows that are held back, and a function that shows them. */
export function useStableList(response: ResponseState<AlertList>, listPath: string): [AlertList | undefined, number, () => void] {
  const [shown, setShown] = useState<{ list: AlertList | undefined; listPath: string }>({ list: undefined, listPath })
  const lastInputAt = useRef(0)
  const latest = response.value
  const listRowKeys = (list?: AlertList) => (list?.events ?? []).map(getRowKey)
  const wouldMoveRows = shown.listPath === listPath && shown.list && listRowKeys(shown.list).join('\n') !== listRowKeys(latest).join('\n')
  const showLatest = () => setShown({ list: latest, listPath })
  useEffect(() => {
    const recordInput = () => {
      lastInputAt.current = Date.now()
    }
    for (const kind of ['pointermove', 'pointerdown', 'wheel', 'keydown']) addEventListener(kind, recordInput, { passive: true })
    return () => {
      for (const kind of ['pointermove', 'pointerdown', 'wheel', 'keydown']) removeEventListener(kind, recordInput)
    }
  }, [])
  useEffect(() => {
    if (!latest || shown.list === latest) return
    const mayUpdateNow = () => hasJustActed() || Date.now() - lastInputAt.current >= IDLE_MS
    if (!wouldMoveRows || mayUpdateNow()) return showLatest()
    const timer = setInterval(() => mayUpdateNow() && showLatest(), 250)
    return () => clearInterval(timer)
  }, [latest, wouldMoveRows])
  const shownKeys = new Set(listRowKeys(shown.list))
  const newRowCount = wouldMoveRows ? listRowKeys(latest).filter((k) => !shownKeys.has(k)).length : 0
  return [shown.list ?? latest, newRowCount, showLatest]
}
