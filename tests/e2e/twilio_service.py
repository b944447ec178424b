"""A stand-in for Twilio's resources Calls and Messages, and for the person at the phone.

The parameters and states are those of the npm package twilio, which is generated from Twilio's API description. The error codes and
limits are from https://www.twilio.com/docs/api/errors.
"""
import base64
import hmac
import http.client
import json
import re
import time
import urllib.parse
import uuid
from collections.abc import Callable
from xml.etree import ElementTree

from endpoint import Endpoint, Request, Response

ACCOUNT, TOKEN, NUMBER = 'AC' + '0123456789abcdef' * 2, 'fedcba9876543210' * 2, '+12025550100'
PARAMETERS = {'Calls': {'To', 'From', 'Twiml', 'Timeout', 'FallbackUrl', 'StatusCallback'}, 'Messages': {'To', 'From', 'Body', 'StatusCallback'}}
Form = dict[str, str]


def compute_signature(url: str, form: Form) -> str:
    """For the judges, which have no network to install Twilio's package. test_phone.py compares the two."""
    text = url + ''.join(name + form[name] for name in sorted(form))
    return base64.b64encode(hmac.digest(TOKEN.encode(), text.encode(), 'sha1')).decode()


def post(url: str, form: Form, signature: str | None) -> tuple[int, str]:
    """Returns the status 0 if the server does not respond."""
    parts = urllib.parse.urlsplit(url)
    headers = {'Content-Type': 'application/x-www-form-urlencoded; charset=UTF-8', 'User-Agent': 'TwilioProxy/1.1'}
    connection = http.client.HTTPConnection(parts.netloc, timeout=30)
    try:
        connection.request('POST', f'{parts.path}?{parts.query}', urllib.parse.urlencode(form),
                           headers | ({'X-Twilio-Signature': signature} if signature else {}))
        response = connection.getresponse()
        return response.status, response.read().decode()
    except (OSError, http.client.HTTPException):
        return 0, ''
    finally:
        connection.close()


def refuse(status: int, code: int, message: str) -> Response:
    return status, json.dumps({'code': code, 'message': message, 'more_info': f'https://www.twilio.com/docs/errors/{code}', 'status': status}).encode()


class Notification:
    """A call or an SMS. `text` is what the person hears first, or reads."""

    def __init__(self, request: Form, sign: Callable[[str, Form], str]) -> None:
        self.request, self.sign, self.to, self.time = request, sign, request['To'], time.monotonic()
        self.kind = 'Call' if 'Twiml' in request else 'Message'
        self.sid = ('CA' if self.kind == 'Call' else 'SM') + uuid.uuid4().hex
        self.text = self.play(request['Twiml']) if self.kind == 'Call' else request['Body']

    def play(self, twiml: str) -> str:
        root = ElementTree.fromstring(twiml)
        assert root.tag == 'Response' and {verb.tag for verb in root.iter()} <= {'Response', 'Gather', 'Say'}, twiml
        self.key_url = next((gather.get('action') for gather in root.iter('Gather')), None)
        return ''.join(root[0].itertext()).strip()

    def make_form(self, **fields: str) -> Form:
        return {'To': self.to, 'ToCity': 'SÃO PAULO', 'ToZip': '', 'From': self.request['From'], f'{self.kind}Sid': self.sid, 'Called': self.to,
                'AccountSid': ACCOUNT, 'ApiVersion': '2010-04-01', **fields}

    def call_back(self, url: str, **fields: str) -> tuple[int, str]:
        form = self.make_form(**fields)
        return post(url, form, self.sign(url, form))

    def press(self, key: str) -> str:
        """Returns what the person hears next. Twilio does not document that the fallback URL gets the key, so it does not here."""
        status, twiml = self.call_back(self.key_url, CallStatus='in-progress', Digits=key, msg='Gather End')
        if status != 200:
            status, twiml = self.call_back(self.request['FallbackUrl'], CallStatus='in-progress', ErrorCode='11200', ErrorUrl=self.key_url)
        return self.play(twiml) if status == 200 else 'An application error has occurred.'

    def end(self, status: str, **fields: str) -> int:
        return self.call_back(self.request['StatusCallback'], **{f'{self.kind}Status': status}, **fields)[0]


class Twilio(Endpoint):
    def __init__(self, sign: Callable[[str, Form], str] = compute_signature, host: str = '127.0.0.1') -> None:
        self.sign = sign
        self.sent: list[Notification] = []
        self.credentials = f'{ACCOUNT}:{TOKEN}'
        self.throttled = 0  # how many of the next requests exceed the rate limit
        super().__init__(self.receive, host)
        self.config = f'[twilio]\nenabled = true\nurl = "{self.url}"\naccount-sid = "{ACCOUNT}"\nauth-token = "{TOKEN}"\nfrom = "{NUMBER}"\n'

    def receive(self, request: Request) -> Response:
        resource = re.fullmatch(rf'/2010-04-01/Accounts/{ACCOUNT}/(Calls|Messages)\.json', request.path)
        is_form = request.headers.get_content_type() == 'application/x-www-form-urlencoded'
        form = dict(urllib.parse.parse_qsl(request.body.decode(), errors='strict')) if is_form else {}
        if request.headers['Authorization'] != 'Basic ' + base64.b64encode(self.credentials.encode()).decode():
            return refuse(401, 20003, 'Authenticate')
        if not resource:
            return refuse(404, 20404, f'The requested resource {request.path} was not found')
        if self.throttled:
            self.throttled -= 1
            return refuse(429, 20429, 'Too Many Requests')
        assert set(form) <= PARAMETERS[resource[1]], form
        for is_wrong, code, message in (
                (not re.fullmatch(r'\+[1-9]\d{9,14}', form.get('To', '')), 21211, "Invalid 'To' Phone Number"),
                (form.get('From') != NUMBER, 21212, "Invalid 'From' Phone Number"),
                (resource[1] == 'Messages' and 'Body' not in form, 21602, 'Message body is required'),
                (len(form.get('Body', '')) > 1600, 21617, 'The concatenated message body exceeds the 1600 character limit'),
                (len(form.get('Twiml', '')) > 4000, 32018, 'Twiml size exceeded maximum allowed value'),
                ('_' in urllib.parse.urlsplit(form.get('StatusCallback', '')).netloc, 21609, 'Invalid StatusCallback url')):
            if is_wrong:
                return refuse(400, code, message)
        self.sent.append(accepted := Notification(form, self.sign))
        return 201, json.dumps({'account_sid': ACCOUNT, 'sid': accepted.sid, 'status': 'queued', 'to': accepted.to}).encode()
