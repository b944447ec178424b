/* Fills a screen that has nothing to list, and says what would be there. `icon` is the name of the screen. */

import type { ComponentChildren } from 'preact'

export const EmptyState = ({ icon, children }: { icon: string; children: ComponentChildren }) => (
  <div class="empty" data-icon={icon}>
    <p>{children}</p>
  </div>
)
