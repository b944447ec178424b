topic: ops
id: pager
kind: post
options: {url: 'http://pager/alerts'}
