"""Slack's method chat.postMessage on loopback.

Its arguments, response and errors follow Slack's OpenAPI description (slackapi/slack-api-specs), and its limits and the
errors of threads follow the reference of the method (slack-ruby/slack-api-ref)."""
import json
import threading

from cluster import wait_for
from endpoint import Endpoint

TOKEN = 'xoxb-test'
ARGUMENTS = {'as_user', 'attachments', 'blocks', 'channel', 'icon_emoji', 'icon_url', 'link_names', 'mrkdwn', 'parse',
             'reply_broadcast', 'text', 'thread_ts', 'unfurl_links', 'unfurl_media', 'username'}


class Slack:
    """Every channel exists except "missing", and "flat" allows no threads. The next `limited` requests exceed the rate limit."""

    def __init__(self):
        self.messages, self.limited, self.lock = [], 0, threading.Lock()
        self.endpoint = Endpoint(self.respond)
        self.config = f'[[slack]]\nenabled = true\nurl = "{self.endpoint.url}api/chat.postMessage"\ntoken = "{TOKEN}"\n'

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.endpoint.close()

    def find_error(self, request, body):
        attachments, channel = body.get('attachments', []), body.get('channel')
        parents = [m['ts'] for m in self.messages if m['channel'] == channel and 'thread_ts' not in m]
        errors = {'not_authed': 'Authorization' not in request.headers,
                  'invalid_auth': request.headers['Authorization'] != f'Bearer {TOKEN}',
                  'invalid_post_type': request.headers.get_content_type() != 'application/json',
                  'invalid_arg_name': body.keys() - ARGUMENTS,
                  'channel_not_found': not channel or channel == 'missing',
                  'no_text': not attachments and not body.get('text'),
                  'too_many_attachments': len(attachments) > 100,
                  'msg_too_long': any(len(part.get('text', '')) > 40000 for part in [body, *attachments]),
                  'restricted_action_non_threadable_channel': 'thread_ts' in body and channel == 'flat',
                  'invalid_arguments': 'thread_ts' in body and body['thread_ts'] not in parents}
        return next((name for name, applies in errors.items() if applies), None)

    def respond(self, request):
        body = json.loads(request.body)
        with self.lock:
            if self.limited:
                self.limited -= 1
                return 429, b'{"ok": false, "error": "rate_limited"}'
            if error := self.find_error(request, body):
                return 200, json.dumps({'ok': False, 'error': error}).encode()
            posted = body | {'ts': f'1503435956.{len(self.messages):06}'}
            self.messages.append(posted)
        message = {'type': 'message'} | {key: posted[key] for key in ('text', 'attachments', 'ts', 'thread_ts') if key in posted}
        return 200, json.dumps({'ok': True, 'channel': 'C1', 'ts': posted['ts'], 'message': message}).encode()

    def list(self, channel):
        """Returns the messages of a channel, with the members of their attachment merged into them."""
        return [m | m['attachments'][0] for m in self.messages if m['channel'] == channel]

    def read(self, channel, beginning=''):
        """Waits for a message whose text has this beginning, and returns it."""
        return wait_for(f'"{beginning}" in {channel}', lambda: [m for m in self.list(channel) if m['text'].startswith(beginning)], 60)[0]
