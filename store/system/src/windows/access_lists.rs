//! Reads and writes the list of those who may use a file. Both go through its text, in the Security Descriptor Definition Language.

#![expect(unsafe_code, reason = "calls functions of Windows")]

use std::{
    ffi::c_void,
    fs::File,
    io,
    os::windows::io::{AsRawHandle, FromRawHandle, OwnedHandle},
    ptr::null_mut,
    slice,
    sync::OnceLock,
};

use windows_sys::Win32::{
    Foundation::LocalFree,
    Security::{
        Authorization::{
            ConvertSecurityDescriptorToStringSecurityDescriptorW, ConvertSidToStringSidW,
            ConvertStringSecurityDescriptorToSecurityDescriptorW, GetSecurityInfo, SDDL_REVISION_1,
            SE_FILE_OBJECT,
        },
        DACL_SECURITY_INFORMATION, GetTokenInformation, PROTECTED_DACL_SECURITY_INFORMATION,
        SetKernelObjectSecurity, TOKEN_QUERY, TOKEN_USER, TokenUser,
    },
    System::Threading::{GetCurrentProcess, OpenProcessToken},
};

use super::calls::{check, wide};

/// The system, the administrators, and two names for the owner. Like root, the first two can take any file.
const TRUSTED: [&str; 4] = ["SY", "BA", "CO", "OW"];

/// Memory that Windows has allocated for the caller.
struct Allocated(*mut c_void);

/// Allows only this user to use a file, or a directory and its future entries. It must be open with `WRITE_DAC`.
pub(crate) fn make_private(file: &File) -> io::Result<()> {
    let inherited = if file.metadata()?.is_dir() {
        "OICI"
    } else {
        ""
    };
    let user = &user()?.number;
    let descriptor = parse(&format!("D:P(A;{inherited};FA;;;{user})"))?;
    let parts = DACL_SECURITY_INFORMATION | PROTECTED_DACL_SECURITY_INFORMATION;
    // SAFETY: the handle is open, and the descriptor is one that Windows has made.
    check(unsafe { SetKernelObjectSecurity(file.as_raw_handle(), parts, descriptor.0) })
}

/// Returns true if no other user has any right to a file.
pub(crate) fn is_private(file: &File) -> io::Result<bool> {
    let mut descriptor = Allocated(null_mut());
    // SAFETY: the handle is open, and only the descriptor is asked for.
    let error = unsafe {
        GetSecurityInfo(
            file.as_raw_handle(),
            SE_FILE_OBJECT,
            DACL_SECURITY_INFORMATION,
            null_mut(),
            null_mut(),
            null_mut(),
            null_mut(),
            &raw mut descriptor.0,
        )
    };
    if error != 0 {
        return Err(io::Error::from_raw_os_error(error.cast_signed()));
    }
    let user = user()?;
    let list = describe(&descriptor)?;
    let mut allowed = allowed(&list).peekable();
    // Without a list, everybody has all rights.
    Ok(allowed.peek().is_some() && allowed.all(|one| one == user.name || TRUSTED.contains(&one)))
}

/// Iterates over those whom the entries of a list do not only forbid something.
fn allowed(list: &str) -> impl Iterator<Item = &str> {
    let entries = list.split('(').skip(1);
    let entries = entries.filter(|entry| !entry.starts_with("D;"));
    entries.map(|entry| entry.split([';', ')']).nth(5).unwrap_or_default())
}

struct User {
    /// Security identifier, such as `S-1-5-21-…`.
    number: String,
    /// Identifier as an access list shows it, which abbreviates those of some users.
    name: String,
}

fn user() -> io::Result<&'static User> {
    static USER: OnceLock<User> = OnceLock::new();
    if let Some(user) = USER.get() {
        return Ok(user);
    }
    let number = own_identifier()?;
    let list = describe(&parse(&format!("D:(A;;FA;;;{number})"))?)?;
    let name = allowed(&list).next().unwrap_or(&number).to_owned();
    Ok(USER.get_or_init(|| User { number, name }))
}

fn own_identifier() -> io::Result<String> {
    let mut token = null_mut();
    // SAFETY: the call stores a new handle, which is owned from then on.
    let token = unsafe {
        check(OpenProcessToken(
            GetCurrentProcess(),
            TOKEN_QUERY,
            &raw mut token,
        ))?;
        OwnedHandle::from_raw_handle(token)
    };
    // An identifier has at most 68 bytes.
    let mut buffer = [0_usize; 64];
    let mut size = size_of_val(&buffer) as u32;
    let mut text = null_mut();
    // SAFETY: the buffer has this size, and is aligned for the structure with which the first call fills it. That points into the buffer.
    unsafe {
        check(GetTokenInformation(
            token.as_raw_handle(),
            TokenUser,
            buffer.as_mut_ptr().cast(),
            size,
            &raw mut size,
        ))?;
        let identifier = (*buffer.as_ptr().cast::<TOKEN_USER>()).User.Sid;
        check(ConvertSidToStringSidW(identifier, &raw mut text))?;
        Ok(take_text(text))
    }
}

fn parse(text: &str) -> io::Result<Allocated> {
    let text = wide(text);
    let mut descriptor = Allocated(null_mut());
    // SAFETY: the text ends with a zero, and the size is optional.
    check(unsafe {
        ConvertStringSecurityDescriptorToSecurityDescriptorW(
            text.as_ptr(),
            SDDL_REVISION_1,
            &raw mut descriptor.0,
            null_mut(),
        )
    })?;
    Ok(descriptor)
}

fn describe(descriptor: &Allocated) -> io::Result<String> {
    let mut text = null_mut();
    // SAFETY: the descriptor is one that Windows has made, and the length is optional.
    unsafe {
        check(ConvertSecurityDescriptorToStringSecurityDescriptorW(
            descriptor.0,
            SDDL_REVISION_1,
            DACL_SECURITY_INFORMATION,
            &raw mut text,
            null_mut(),
        ))?;
        Ok(take_text(text))
    }
}

/// Copies and frees a text.
///
/// # Safety
/// Windows has allocated the text for the caller, and ended it with a zero.
unsafe fn take_text(text: *mut u16) -> String {
    let _owned = Allocated(text.cast());
    // SAFETY: all units up to the zero are readable.
    unsafe {
        let len = (0..).take_while(|index| *text.add(*index) != 0).count();
        String::from_utf16_lossy(slice::from_raw_parts(text, len))
    }
}

impl Drop for Allocated {
    fn drop(&mut self) {
        // SAFETY: the pointer is null, or is freed only here.
        unsafe { LocalFree(self.0) };
    }
}
