parameters:
    release: 'v@RELEASE@' # gives each release another container

services:
    App\: {resource: ../src/, autowire: true, autoconfigure: true}
