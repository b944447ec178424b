/* Returns a handler for the event `submit` that calls `submit` in place of loading another page. */
export const handleSubmit = (submit: (form: HTMLFormElement) => unknown) => (event: Event) => {
  event.preventDefault()
  submit(event.currentTarget as HTMLFormElement)
}
