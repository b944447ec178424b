topic: site
id: pager
kind: post
options: {url: 'http://pager/alerts'}
