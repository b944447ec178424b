/* People are shown with their initial, in a colour that is the same on all screens. */

/* Returns the style that sets the colour of a person. A hash of the name chooses one of twelve hues. */
export const getPersonColour = (name: string) => ({
  '--hue': `${([...name].reduce((sum, c) => (sum * 75 + c.charCodeAt(0)) % 9973, 0) % 12) * 30}`
})

export const Avatar = ({ name }: { name: string }) => (
  <i class="avatar" aria-hidden="true" data-initial={[...name][0]} style={getPersonColour(name)} />
)
