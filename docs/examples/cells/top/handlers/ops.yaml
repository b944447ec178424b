topic: site
id: pager
kind: post
options: {url: 'http://pager/alerts'}
---
# Problems of the top itself.
topic: kapacitor
id: pager
kind: post
options: {url: 'http://pager/alerts'}
